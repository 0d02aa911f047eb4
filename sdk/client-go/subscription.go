package client

import (
	"cmp"
	"context"
	"errors"
	"io"
	"iter"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"caxton/client/caxtonv1"
)

// resumeTokenHeader names the response header with the position at which a stream started.
const resumeTokenHeader = "caxton-resume-token"

var errUnsubscribed = errors.New("the subscription is closed")

// Subscription is a stream of messages that continues after its last message when the node was lost. One goroutine at a
// time may read it. Any goroutine may call Close and ResumeToken.
type Subscription struct {
	ctx    context.Context
	cancel context.CancelCauseFunc
	filter *caxtonv1.SubscribeMessagesRequest
	call   *call
	token  atomic.Pointer[string]
	// live is nil from an interruption until a node has started the stream again.
	live atomic.Pointer[liveStream]
	// recovered is false from an interruption until the next message.
	recovered bool
}

type liveStream struct {
	grpc.ClientStream
	since time.Time
}

// Subscribe returns when a node has started the subscription. It then gets the matching messages that become durable
// from now on, or after filter.ResumeToken. A nil filter matches all. The subscription lasts until ctx ends, Close is
// called or a loop over All ends.
func (c *Client) Subscribe(ctx context.Context, filter *caxtonv1.SubscribeMessagesRequest) (*Subscription, error) {
	return c.subscribe(ctx, time.Now().Add(c.channel.timeout), filter)
}

// subscribe tries to start the subscription until end.
func (c *Client) subscribe(ctx context.Context, end time.Time, filter *caxtonv1.SubscribeMessagesRequest) (*Subscription, error) {
	s := &Subscription{
		filter:    &caxtonv1.SubscribeMessagesRequest{},
		call:      &call{channel: c.channel, end: end, repeatable: true},
		recovered: true,
	}
	s.ctx, s.cancel = context.WithCancelCause(ctx)
	proto.Merge(s.filter, filter)
	s.token.Store(new(s.filter.ResumeToken))
	if err := s.call.run(s.ctx, s.open); err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// All returns the messages, for one loop. An error is the last element. After Close, the loop ends without one.
func (s *Subscription) All() iter.Seq2[*caxtonv1.SubscribeMessagesResponse, error] {
	return func(yield func(*caxtonv1.SubscribeMessagesResponse, error) bool) {
		defer s.Close()
		for !s.isClosed() {
			event, err := s.next()
			if err == io.EOF || s.isClosed() {
				return
			}
			if event.GetResumeToken() != "" {
				s.token.Store(new(event.ResumeToken))
			}
			if !yield(event, err) || err != nil {
				return
			}
		}
	}
}

// ResumeToken returns the token with which a new subscription continues after the last message of the loop, or at the
// start of this subscription if there was none.
func (s *Subscription) ResumeToken() string { return *s.token.Load() }

// Close ends the subscription.
func (s *Subscription) Close() { s.cancel(errUnsubscribed) }

func (s *Subscription) isClosed() bool { return context.Cause(s.ctx) == errUnsubscribed }

func (s *Subscription) next() (*caxtonv1.SubscribeMessagesResponse, error) {
	for {
		stream, event := s.live.Load(), &caxtonv1.SubscribeMessagesResponse{}
		if stream == nil {
			return nil, io.EOF
		}
		err := stream.RecvMsg(event)
		if err == nil {
			s.recovered = true
			return event, nil
		}
		s.live.Store(nil)
		// Without a token, a new stream would miss messages.
		if err == io.EOF || s.ResumeToken() == "" {
			return nil, err
		}
		// Streams that fail soon after their start share one timeout, in which only the time without a stream counts.
		if open := time.Since(stream.since); s.recovered || open >= s.call.timeout {
			s.call.end, s.call.failures = time.Now().Add(s.call.timeout), 0
		} else {
			s.call.end = s.call.end.Add(open)
		}
		s.recovered = false
		// A node ends a stream when its token expires. If the next token is refused too, the stream does not open.
		if s.call.tokenSource == nil || !errors.Is(err, Code("UNAUTHENTICATED")) {
			if err := s.call.awaitRetry(s.ctx, err); err != nil {
				return nil, err
			}
		}
		if err := s.call.run(s.ctx, s.open); err != nil {
			return nil, err
		}
	}
}

// open makes one attempt to start the stream, and waits until the node has confirmed the start.
func (s *Subscription) open(target *node) error {
	desc := &grpc.StreamDesc{ServerStreams: true}
	stream, err := s.call.stream(s.ctx, target, desc, caxtonv1.MessageService_SubscribeMessages_FullMethodName)
	if err != nil {
		return err
	}
	s.filter.ResumeToken = s.ResumeToken()
	// RecvMsg reports the failures of SendMsg and Header too.
	_ = stream.SendMsg(s.filter)
	header, _ := stream.Header()
	// The error page of a proxy has headers as well.
	if !strings.HasPrefix(strings.Join(header.Get("content-type"), ""), "application/grpc") {
		return stream.RecvMsg(&caxtonv1.SubscribeMessagesResponse{})
	}
	s.token.Store(new(cmp.Or(s.filter.ResumeToken, strings.Join(header.Get(resumeTokenHeader), ""))))
	s.live.Store(&liveStream{stream, time.Now()})
	return nil
}
