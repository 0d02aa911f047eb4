package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc/metadata"
)

var errTokenText = errors.New("the token has a character that no token has: pass it as the server printed it")

// WithTokenSource sets a function that gives the token, for tokens that expire. It is called before each attempt, also
// by several goroutines at once, so it should keep its token while that is valid. It wins over [WithToken].
func WithTokenSource(source func(context.Context) (string, error)) Option {
	return func(s *settings) { s.tokenSource = source }
}

// WithCertificate sets the client certificate with which this program logs in, and its key, in PEM. A token wins over
// them.
func WithCertificate(cert, key []byte) Option {
	return func(s *settings) { s.cert, s.key = cert, key }
}

// currentToken returns the token of the moment, or "" if the client has none.
func (s settings) currentToken(ctx context.Context) (string, error) {
	if s.tokenSource == nil {
		return s.token, nil
	}
	given, err := s.tokenSource(ctx)
	if err != nil {
		return "", fmt.Errorf("token source: %w", err)
	}
	token := trimToken(given)
	if !isTokenText(token) {
		return "", errTokenText
	}
	return token, nil
}

// tokenUntil is currentToken for an attempt that ends at deadline.
func (c *call) tokenUntil(ctx context.Context, deadline time.Time) (string, error) {
	if c.tokenSource == nil {
		return c.token, nil
	}
	limited, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	return c.currentToken(limited)
}

// withToken adds the token to the headers of a call.
func withToken(ctx context.Context, token string) context.Context {
	if token == "" {
		return ctx
	}
	return metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+token)
}

func trimToken(token string) string {
	return strings.TrimSpace(strings.TrimPrefix(token, byteOrderMark))
}

func isTokenText(token string) bool {
	return !strings.ContainsFunc(token, func(r rune) bool { return r < ' ' || r > '~' })
}

func (s settings) hasCertificate() bool { return s.cert != nil || s.key != nil }

// showCertificate sends the certificate also if the server names other authorities, so that its refusal can say why.
func (s settings) showCertificate(config *tls.Config) error {
	pair, err := tls.X509KeyPair(s.cert, s.key)
	if err != nil {
		return fmt.Errorf("WithCertificate needs a certificate and its key in PEM: %w", err)
	}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil }
	return nil
}
