package client

import (
	"context"
	"errors"
	"io"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"caxton/client/caxtonv1"
)

// taskStream is one stream of ServeTasks. Its goroutines do all that can block, so that its owner never misses the end
// of a lease.
type taskStream struct {
	// writable yields when the writer is idle. The owner may then put one request into requests.
	writable  chan struct{}
	requests  chan *caxtonv1.ServeTasksRequest
	responses chan *caxtonv1.ServeTasksResponse
	// ended yields the reason for the end, after the last response.
	ended chan error

	// The remaining fields belong to the owner.
	isIdle, hasBegun bool
	// terms is nil until the node has admitted the stream.
	terms       *caxtonv1.TaskTerms
	heartbeatAt time.Time
	pieces      pieces
}

// openTaskStream opens a stream after delay. The stream ends if its node sends nothing for the time of silence.
func openTaskStream(ctx context.Context, ch *channel, delay, silence time.Duration) *taskStream {
	s := &taskStream{
		writable:  make(chan struct{}, 1),
		requests:  make(chan *caxtonv1.ServeTasksRequest, 1),
		responses: make(chan *caxtonv1.ServeTasksResponse),
		ended:     make(chan error, 1),
	}
	go func() {
		select {
		case <-time.After(delay):
			s.ended <- s.read(ctx, &call{channel: ch, end: time.Now().Add(ch.timeout)}, silence)
		case <-ctx.Done():
		}
	}()
	return s
}

func (s *taskStream) read(parent context.Context, c *call, silence time.Duration) error {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	target := c.nodes.pick(ctx, c.end, c.note)
	lost := func() error { return c.failure(parent, target, status.Error(codes.Unavailable, "no answer"), nil) }
	if target == nil {
		return lost()
	}
	stream, err := c.stream(ctx, target, &caxtonv1.TaskService_ServiceDesc.Streams[0], caxtonv1.TaskService_ServeTasks_FullMethodName)
	if err != nil {
		return err
	}
	go s.write(ctx, stream)
	timer := time.AfterFunc(silence, cancel)
	defer timer.Stop()
	for heard := time.Now(); ; heard = time.Now() {
		response := &caxtonv1.ServeTasksResponse{}
		if err := stream.RecvMsg(response); errors.Is(err, io.EOF) || ctx.Err() != nil {
			return lost()
		} else if err != nil {
			return err
		}
		// After a pause of this process, the buffered tasks may have lost their leases.
		if time.Since(heard) > silence {
			return lost()
		}
		timer.Reset(silence)
		select {
		case s.responses <- response:
		case <-parent.Done():
		}
	}
}

// write leaves the failures of the stream to read.
func (s *taskStream) write(ctx context.Context, stream grpc.ClientStream) {
	for {
		s.writable <- struct{}{}
		select {
		case request := <-s.requests:
			if stream.SendMsg(request) != nil || request.Done {
				_ = stream.CloseSend()
				return
			}
		case <-ctx.Done():
			return
		}
	}
}
