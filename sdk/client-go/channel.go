package client

import (
	"context"
	"io"
	"regexp"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"caxton/client/caxtonv1"
)

// deployTimeout is the least default timeout of a deployment, in which the server compiles and runs the program.
const deployTimeout = 5 * time.Minute

// repeatableMethods matches the methods that have the same effect when they are called twice.
var repeatableMethods = regexp.MustCompile(`/(Get|List|Trace|Cancel|Deploy|Suspend|Resume|RollBack|Pin|Unpin)[A-Z]\w*$|Rollout$|/SetFlag$`)

// channel is the connection under the generated stubs. It adds the choice of a node, retries, the token and [Error].
type channel struct {
	settings
	nodes     *nodes
	messages  messageCalls
	closed    chan struct{}
	closeOnce sync.Once
}

// Invoke implements [grpc.ClientConnInterface].
func (ch *channel) Invoke(ctx context.Context, method string, request, response any, options ...grpc.CallOption) error {
	timeout := ch.timeout
	if method == caxtonv1.AgentService_DeployAgent_FullMethodName {
		timeout = max(timeout, deployTimeout)
	}
	c := &call{channel: ch, end: endOf(ctx, timeout), repeatable: repeatableMethods.MatchString(method)}
	return c.run(ctx, func(target *node) error {
		token, err := c.tokenUntil(ctx, c.end)
		if err != nil {
			return err
		}
		return c.unary(withToken(ctx, token), target, c.end, method, request, response, options...)
	})
}

// NewStream implements [grpc.ClientConnInterface]. The stream is not repeated once it has a connection.
func (ch *channel) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	c := &call{channel: ch, end: endOf(ctx, ch.timeout)}
	var started grpc.ClientStream
	err := c.run(ctx, func(target *node) (err error) {
		started, err = c.stream(ctx, target, desc, method, options...)
		return err
	})
	return started, err
}

func (ch *channel) close() {
	ch.closeOnce.Do(func() {
		close(ch.closed)
		ch.nodes.close()
	})
}

func (ch *channel) isClosed() bool {
	select {
	case <-ch.closed:
		return true
	default:
		return false
	}
}

// endOf returns the deadline of the context, or the end of timeout if it has none.
func endOf(ctx context.Context, timeout time.Duration) time.Time {
	if deadline, ok := ctx.Deadline(); ok {
		return deadline
	}
	return time.Now().Add(timeout)
}

// stream makes one attempt to start a stream.
func (c *call) stream(ctx context.Context, target *node, desc *grpc.StreamDesc, method string, options ...grpc.CallOption) (grpc.ClientStream, error) {
	token, err := c.tokenUntil(ctx, c.end)
	if err != nil {
		return nil, err
	}
	started, err := target.conn.NewStream(withToken(ctx, token), desc, method, options...)
	if err != nil {
		e := c.failure(ctx, target, err, nil)
		// With this status, gRPC has refused the headers.
		e.Retryable = e.Retryable && e.Status != codes.Internal
		return nil, e
	}
	c.noteSent(true)
	return &typedStream{started, func(err error) error { return c.failure(ctx, target, err, started.Trailer()) }}, nil
}

// typedStream fails with an [Error].
type typedStream struct {
	grpc.ClientStream
	convert func(error) error
}

func (s *typedStream) RecvMsg(message any) error {
	err := s.ClientStream.RecvMsg(message)
	if err == nil || err == io.EOF {
		return err
	}
	return s.convert(err)
}
