package client

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
)

const (
	// headStart is the time that a node has to accept a connection before the next node is tried at the same time.
	headStart = 250 * time.Millisecond
	// connectTimeout is the time that the last node has to accept a connection.
	connectTimeout = 5 * time.Second
	// windowBytes is the window of HTTP/2. It must not grow: the renewal of a lease waits behind all data in flight.
	windowBytes = 1 << 20
)

type node struct {
	index    int32
	endpoint string
	conn     *grpc.ClientConn
}

// nodes owns a connection for each endpoint, and chooses the node for each call.
//
//  1. All calls go to the same node until it fails, so that a call sees the effects of earlier calls at once.
//  2. If the node is lost, the next node that can be reached takes its place.
//
// The balancers of gRPC would stay with a node that answers that it can't work.
type nodes struct {
	all     []*node
	current atomic.Int32
}

func newNodes(endpoints []endpoint, s settings) (*nodes, error) {
	transport, err := transportOf(endpoints[0], s)
	if err != nil {
		return nil, err
	}
	n := &nodes{}
	for index, each := range endpoints {
		// With passthrough, each new connection resolves the name again. A node may come back at another address.
		conn, err := grpc.NewClient("passthrough:///"+each.address,
			grpc.WithTransportCredentials(transport),
			grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(math.MaxInt32)),
			grpc.WithStaticStreamWindowSize(windowBytes),
			grpc.WithStaticConnWindowSize(windowBytes),
			grpc.WithConnectParams(grpc.ConnectParams{
				Backoff:           backoff.Config{BaseDelay: backoffFirst, Multiplier: 1.6, Jitter: 0.2, MaxDelay: backoffMax},
				MinConnectTimeout: 20 * time.Second,
			}),
			// Notices a lost machine while a call waits. gRPC allows no shorter Time.
			grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
		)
		if err != nil {
			n.close()
			return nil, fmt.Errorf("endpoint %s: %w", each.text, err)
		}
		n.all = append(n.all, &node{int32(index), each.text, conn})
	}
	if !s.inOrder {
		n.current.Store(rand.Int32N(int32(len(n.all))))
	}
	return n, nil
}

func transportOf(target endpoint, s settings) (credentials.TransportCredentials, error) {
	if !target.usesTLS {
		if s.hasCertificate() {
			return nil, fmt.Errorf("a client certificate needs TLS: begin %s with https://", target.text)
		}
		return insecure.NewCredentials(), nil
	}
	config := &tls.Config{ServerName: s.tlsName}
	if s.hasCertificate() {
		if err := s.showCertificate(config); err != nil {
			return nil, err
		}
	}
	if s.ca != nil {
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(s.ca) {
			return nil, errors.New("WithCA got no certificate: pass the content of a PEM file")
		}
	}
	return credentials.NewTLS(config), nil
}

// pick returns the node to call, and passes each node that it tries to note. If no node can be reached, it returns one
// to which a call fails at once with the reason, or nil if no node has answered in time.
func (n *nodes) pick(ctx context.Context, end time.Time, note func(*node)) *node {
	first := n.current.Load()
	if only := n.all[first]; len(n.all) == 1 || only.conn.GetState() == connectivity.Ready {
		note(only)
		return only
	}
	ctx, cancel := context.WithDeadline(ctx, end)
	defer cancel()
	order := slices.Concat(n.all[first:], n.all[:first])
	outcomes := make(chan *node, len(order))
	pending := 0
	for index, next := range order {
		note(next)
		go func() { outcomes <- next.connected(ctx) }()
		pending++
		timeout := time.After(headStart)
		if index == len(order)-1 {
			timeout = time.After(connectTimeout)
		}
		for waits := true; waits && pending > 0; {
			select {
			case reached := <-outcomes:
				if reached != nil {
					n.current.Store(reached.index)
					return reached
				}
				pending--
			case <-timeout:
				waits = false
			}
		}
	}
	for _, failed := range slices.Backward(order) {
		if failed.conn.GetState() == connectivity.TransientFailure {
			return failed
		}
	}
	return nil
}

// leave lets the next call go to another node. It does nothing if another node was chosen meanwhile.
func (n *nodes) leave(failed *node) {
	n.current.CompareAndSwap(failed.index, (failed.index+1)%int32(len(n.all)))
}

func (n *nodes) close() {
	for _, each := range n.all {
		// Close fails only if the connection is closed already.
		_ = each.conn.Close()
	}
}

// connected returns the node when it has a connection, or nil if it can't be reached.
func (n *node) connected(ctx context.Context) *node {
	for {
		state := n.conn.GetState()
		switch state {
		case connectivity.Ready:
			return n
		case connectivity.TransientFailure, connectivity.Shutdown:
			return nil
		case connectivity.Idle:
			n.conn.Connect()
		}
		if !n.conn.WaitForStateChange(ctx, state) {
			return nil
		}
	}
}
