package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

const (
	backoffFirst = 50 * time.Millisecond
	backoffMax   = 2 * time.Second
	// jitter is the largest random extension of a delay, as a fraction. It keeps clients from retrying all at once.
	jitter = 0.5
	// timeoutMax is the longest time of an attempt. The server reads a deadline's milliseconds as a signed 32-bit number.
	timeoutMax = 24 * 24 * time.Hour
)

// call owns the attempts of one call.
//
//  1. It is repeated only if making it twice has the effect of making it once, or if it was never sent.
//  2. When a node fails, the other nodes are tried without a delay.
//  3. No attempt starts after end, after the end of the context, or after the client was closed.
type call struct {
	*channel
	end        time.Time
	repeatable bool
	failures   int
	sent       bool
	// tried has the endpoints of the nodes that were tried.
	tried []string
}

// run repeats attempt until it succeeds or must not be repeated.
func (c *call) run(ctx context.Context, attempt func(*node) error) error {
	for {
		var err error
		if target := c.nodes.pick(ctx, c.end, c.note); target != nil {
			err = attempt(target)
		} else {
			err = c.failure(ctx, nil, status.Error(codes.Unavailable, "no connection in time"), nil)
		}
		if err == nil {
			return nil
		}
		if err := c.awaitRetry(ctx, err); err != nil {
			return err
		}
	}
}

// unary makes one attempt, which has time for its answer until deadline. The context has the token.
func (c *call) unary(ctx context.Context, target *node, deadline time.Time, method string, request, response any, options ...grpc.CallOption) error {
	limited, cancel := context.WithTimeout(ctx, min(time.Until(deadline), timeoutMax))
	defer cancel()
	var trailer metadata.MD
	var server peer.Peer
	options = slices.Concat(options, []grpc.CallOption{grpc.Trailer(&trailer), grpc.Peer(&server)})
	err := target.conn.Invoke(limited, method, request, response, options...)
	if err == nil {
		return nil
	}
	// gRPC names the peer only if the call got a stream on a connection.
	c.sent = c.sent || server.Addr != nil
	return c.failure(ctx, target, err, trailer)
}

func (c *call) note(target *node) {
	if !slices.Contains(c.tried, target.endpoint) {
		c.tried = append(c.tried, target.endpoint)
	}
}

// failure converts an error of gRPC, and leaves the node if the error is the node's. target is nil if there was none.
func (c *call) failure(ctx context.Context, target *node, cause error, trailer metadata.MD) *Error {
	e := answerIn(trailer, cause)
	if e == nil {
		if c.isClosed() || errors.Is(ctx.Err(), context.Canceled) {
			return c.cancelled(ctx)
		}
		endpoint := c.tried[len(c.tried)-1]
		if target != nil {
			endpoint = target.endpoint
		}
		e = failureOnTheWay(cause, endpoint)
	}
	if e.Status == codes.Unavailable && target != nil {
		c.nodes.leave(target)
	}
	if (!e.Answered || e.Status == codes.Unavailable) && len(c.tried) > 1 {
		e.Message += fmt.Sprintf(" Tried: %s.", strings.Join(c.tried, ", "))
	}
	e.Sent = c.sent
	return e
}

func (c *call) cancelled(ctx context.Context) *Error {
	e := unanswered(codes.Canceled, "The call was cancelled.", context.Cause(ctx))
	if c.isClosed() {
		e.Message, e.cause = "The client is closed.", ErrClosed
	}
	e.Sent = c.sent
	return e
}

// awaitRetry waits until the next attempt is due and returns nil, or returns the error with which the call ends.
func (c *call) awaitRetry(ctx context.Context, err error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok || c.sent && !c.repeatable {
		return err
	}
	c.failures++
	nodeCount := 1
	if e.Status == codes.Unavailable {
		nodeCount = len(c.nodes.all)
	}
	var delay time.Duration
	if c.failures%nodeCount == 0 {
		round := c.failures / nodeCount
		if !e.Retryable || round >= c.attemptsMax {
			return err
		}
		own := min(backoffMax, backoffFirst<<min(round-1, 10))
		delay = time.Duration(float64(cmp.Or(e.RetryAfter, own)) * (1 + rand.Float64()*jitter))
	}
	if delay >= time.Until(c.end) {
		return err
	}
	select {
	case <-time.After(delay):
		return nil
	case <-c.closed:
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			e.cause = errors.Join(e.cause, ctx.Err())
			return err
		}
	}
	return c.cancelled(ctx)
}
