package client

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

var (
	urlStart = regexp.MustCompile(`(?i)^https?://`)
	// hostPort matches a host name, an IPv4 address or an IPv6 address in brackets, and a port.
	hostPort     = regexp.MustCompile(`^(\[[^\s\[\]]+\]|[^\s:/\[\]]+):\d{1,5}$`)
	defaultPorts = map[string]string{"http": "80", "https": "443"}
)

type endpoint struct {
	// text is the endpoint as the user wrote it.
	text    string
	address string
	usesTLS bool
}

// parseEndpoints reads a list with commas, and drops repeated entries.
func parseEndpoints(list string) ([]endpoint, error) {
	if list == "" {
		return nil, errors.New("the list of endpoints is empty")
	}
	var endpoints []endpoint
	for text := range strings.SplitSeq(list, ",") {
		text = strings.TrimSpace(text)
		if text == "" {
			return nil, fmt.Errorf("an endpoint is missing in %q: write host:port", list)
		}
		next, ok := parseEndpoint(text)
		if !ok {
			return nil, fmt.Errorf("%q is not an endpoint such as 127.0.0.1:50051, or https://example.org:50051 for TLS", text)
		}
		if !slices.Contains(endpoints, next) {
			endpoints = append(endpoints, next)
		}
	}
	secure := slices.IndexFunc(endpoints, func(e endpoint) bool { return e.usesTLS })
	plain := slices.IndexFunc(endpoints, func(e endpoint) bool { return !e.usesTLS })
	if secure >= 0 && plain >= 0 {
		return nil, fmt.Errorf("%s uses TLS, but %s does not: begin all endpoints with https://, or none", endpoints[secure].text, endpoints[plain].text)
	}
	return endpoints, nil
}

func parseEndpoint(text string) (endpoint, bool) {
	full := text
	if hostPort.MatchString(text) {
		full = "http://" + text
	}
	parsed, err := url.Parse(full)
	if err != nil || !urlStart.MatchString(full) || parsed.Hostname() == "" {
		return endpoint{}, false
	}
	port := cmp.Or(parsed.Port(), defaultPorts[parsed.Scheme])
	_, err = strconv.ParseUint(port, 10, 16)
	return endpoint{text, net.JoinHostPort(parsed.Hostname(), port), parsed.Scheme == "https"}, err == nil
}
