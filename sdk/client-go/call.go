package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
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
	// attemptStart is the start of the last attempt, and attemptSent is true if it had a connection.
	attemptStart time.Time
	attemptSent  bool
	// uncertainSince is the start of the first attempt that may have taken effect, or zero.
	uncertainSince time.Time
	// tried has the endpoints of the nodes that were tried.
	tried []string
}

// run repeats attempt until it succeeds or must not be repeated.
func (c *call) run(ctx context.Context, attempt func(*node) error) error {
	for {
		var err error
		c.attemptSent = false
		if target := c.nodes.pick(ctx, c.end, c.note); target != nil {
			c.attemptStart = time.Now()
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
	c.noteSent(server.Addr != nil)
	e := c.failure(ctx, target, err, trailer)
	if e.Status == codes.Internal && !e.Answered && (server.Addr == nil || !canEncode(request)) {
		// gRPC has refused the headers or the request.
		e.Retryable = false
	}
	return e
}

func canEncode(request any) bool {
	message, ok := request.(proto.Message)
	if !ok {
		return false
	}
	_, err := proto.Marshal(message)
	return err == nil
}

func (c *call) noteSent(sent bool) {
	c.attemptSent = sent
	c.sent = c.sent || sent
}

// complete adds the facts that cover all attempts to the error of the last one.
func (c *call) complete(e *Error) *Error {
	if c.attemptSent && !e.NoEffect && c.uncertainSince.IsZero() {
		c.uncertainSince = c.attemptStart
	}
	e.Sent, e.NoEffect = c.sent, c.uncertainSince.IsZero()
	return e
}

// retryAgeMs returns the value for OutgoingMessage.retry_age_ms. Only the wall clock runs while the machine sleeps.
func retryAgeMs(uncertainSince time.Time) *uint32 {
	if uncertainSince.IsZero() {
		return nil
	}
	age := max(time.Since(uncertainSince), time.Since(uncertainSince.Round(0)))
	return proto.Uint32(uint32(min(age.Milliseconds(), math.MaxUint32)))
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
	return c.complete(e)
}

func (c *call) cancelled(ctx context.Context) *Error {
	e := unanswered(codes.Canceled, "The call was cancelled.", context.Cause(ctx))
	if c.isClosed() {
		e.Message, e.cause = "The client is closed.", ErrClosed
	}
	return c.complete(e)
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
	c.attemptSent = false
	return c.cancelled(ctx)
}
