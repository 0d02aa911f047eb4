// Tests of the habits that only this library has. test/clients has the behaviours of all libraries.
package client_test

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"time"

	// Importing these beside the stubs panics if the stubs register the same proto files.
	_ "google.golang.org/genproto/googleapis/api/annotations"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	_ "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"caxton/client"
	"caxton/client/caxtonv1"
)

// node never answers an ask, refuses every single send, and streams two events.
type node struct {
	caxtonv1.UnimplementedMessageServiceServer
	caxtonv1.UnimplementedAgentServiceServer
	called, ended chan struct{}
}

func (n *node) hold(ctx context.Context) error {
	n.called <- struct{}{}
	<-ctx.Done()
	n.ended <- struct{}{}
	return ctx.Err()
}

func refuse(ctx context.Context, detail *caxtonv1.ErrorDetail) error {
	encoded, _ := proto.Marshal(detail)
	_ = grpc.SetTrailer(ctx, metadata.Pairs("caxton-error-bin", string(encoded)))
	return status.Error(codes.ResourceExhausted, "refused")
}

func (n *node) Ask(ctx context.Context, _ *caxtonv1.AskRequest) (*caxtonv1.AskResponse, error) {
	return nil, n.hold(ctx)
}

func (n *node) SendMessage(ctx context.Context, _ *caxtonv1.SendMessageRequest) (*caxtonv1.SendMessageResponse, error) {
	n.called <- struct{}{}
	return nil, refuse(ctx, &caxtonv1.ErrorDetail{Code: "OVERLOADED", Retryable: true, RetryAfterMs: 3_600_000})
}

func (n *node) SubscribeMessages(_ *caxtonv1.SubscribeMessagesRequest, stream caxtonv1.MessageService_SubscribeMessagesServer) error {
	for _, token := range []string{"first", "second"} {
		_ = stream.Send(&caxtonv1.SubscribeMessagesResponse{ResumeToken: token})
	}
	return n.hold(stream.Context())
}

func (n *node) StreamAgentLog(_ *caxtonv1.StreamAgentLogRequest, stream caxtonv1.AgentService_StreamAgentLogServer) error {
	_ = stream.Send(&caxtonv1.StreamAgentLogResponse{})
	return refuse(stream.Context(), &caxtonv1.ErrorDetail{Code: "SLOW_CONSUMER"})
}

func start(t *testing.T) (*client.Client, *node) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	n, server := &node{called: make(chan struct{}, 9), ended: make(chan struct{}, 9)}, grpc.NewServer()
	caxtonv1.RegisterMessageServiceServer(server, n)
	caxtonv1.RegisterAgentServiceServer(server, n)
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	c, err := client.New(listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c, n
}

func wantIs(t *testing.T, err error, targets ...error) {
	t.Helper()
	for _, target := range targets {
		if !errors.Is(err, target) {
			t.Errorf("got %v, want %v", err, target)
		}
	}
}

func TestContextEndsAskInTheServerToo(t *testing.T) {
	c, n := start(t)
	ctx, cancel := context.WithCancel(t.Context())
	go func() { <-n.called; <-n.called; cancel() }()
	_, err := c.Ask(ctx, "default/a", "", client.OnPart(func(client.Content) {}))
	wantIs(t, err, context.Canceled, client.Code("CANCELLED"))
	<-n.ended
	<-n.ended
}

func TestContextEndsWaitForRetry(t *testing.T) {
	c, n := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 24*time.Hour)
	go func() { <-n.called; cancel() }()
	_, err := c.Send(ctx, "default/a", "")
	wantIs(t, err, context.Canceled)
}

func TestDeadlineOfContext(t *testing.T) {
	c, _ := start(t)
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	_, err := c.Ask(ctx, "default/a", "")
	wantIs(t, err, context.DeadlineExceeded)
}

func TestCloseEndsCalls(t *testing.T) {
	c, n := start(t)
	go func() { <-n.called; c.Close() }()
	_, err := c.Ask(t.Context(), "default/a", "")
	wantIs(t, err, client.ErrClosed)
}

// ExchangeMessages answers each send with its trace context as the id, and no ask.
func (n *node) ExchangeMessages(stream caxtonv1.MessageService_ExchangeMessagesServer) error {
	limits := &caxtonv1.ExchangeLimits{CallsMax: 2, BatchCallsMax: 2, BatchBytesMax: 1000}
	_ = stream.Send(&caxtonv1.ExchangeMessagesResponse{Limits: limits})
	for {
		request, err := stream.Recv()
		if err != nil {
			<-stream.Context().Done()
			return err
		}
		for _, call := range request.Calls {
			if call.Ask {
				n.called <- struct{}{}
				continue
			}
			sent := &caxtonv1.MessageAnswer_Sent{Sent: &caxtonv1.SendMessageResponse{Id: call.Traceparent}}
			_ = stream.Send(&caxtonv1.ExchangeMessagesResponse{Answers: []*caxtonv1.MessageAnswer{{CallId: call.CallId, Result: sent}}})
		}
	}
}

// startBusy returns a client with an ask in flight, so that further calls overlap.
func startBusy(t *testing.T) (*client.Client, *node) {
	c, n := start(t)
	go c.Ask(t.Context(), "default/a", "")
	<-n.called
	return c, n
}

func TestCancelledAsksDoNotFillTheStream(t *testing.T) {
	c, n := startBusy(t)
	for range 5 {
		ctx, cancel := context.WithCancel(t.Context())
		go func() { <-n.called; cancel() }()
		_, err := c.Ask(ctx, "default/a", "")
		wantIs(t, err, context.Canceled)
	}
}

func TestOverlappingCallsKeepTheirMetadataAndTheirFaults(t *testing.T) {
	c, _ := startBusy(t)
	traced := metadata.AppendToOutgoingContext(t.Context(), "traceparent", "00-1-2-01")
	if sent, err := c.Send(traced, "default/a", ""); err != nil || sent.Id != "00-1-2-01" {
		t.Errorf("got %v, %v", sent, err)
	}
	// Only single calls are refused.
	_, err := c.Send(metadata.AppendToOutgoingContext(traced, "route", "b"), "default/a", "")
	wantIs(t, err, client.Code("OVERLOADED"))
	_, err = c.Send(t.Context(), "default/a", "", client.WithID("\xff"))
	wantIs(t, err, client.Code("INTERNAL"))
}

func TestErrorWorksWithErrorsAndStatus(t *testing.T) {
	c, _ := start(t)
	_, err := c.Send(t.Context(), "default/a", "")
	wantIs(t, err, client.Code("OVERLOADED"))
	if errors.Is(err, client.Code("NOT_READY")) || errors.Is(err, context.Canceled) {
		t.Errorf("%v matches other errors", err)
	}
	if e, ok := errors.AsType[*client.Error](err); !ok || e.RetryAfter != time.Hour || status.Code(err) != codes.ResourceExhausted {
		t.Errorf("got %#v", err)
	}
}

func TestBreakEndsSubscriptionAndKeepsItsToken(t *testing.T) {
	c, n := start(t)
	events, err := c.Subscribe(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for range events.All() {
		break
	}
	<-n.ended
	if token := events.ResumeToken(); token != "first" {
		t.Errorf("got the token %q", token)
	}
}

func TestStreamOfStubFailsWithCode(t *testing.T) {
	c, _ := start(t)
	lines, err := c.Agents.StreamAgentLog(t.Context(), &caxtonv1.StreamAgentLogRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := lines.Recv(); err != nil {
		t.Fatal(err)
	}
	_, err = lines.Recv()
	wantIs(t, err, client.Code("SLOW_CONSUMER"))
}

func TestBadArguments(t *testing.T) {
	c, _ := start(t)
	_, badContent := c.Send(t.Context(), "default/a", make(chan int))
	_, badReceiver := c.Send(t.Context(), "default/a/\xff", "")
	_, badPort := client.New("127.0.0.1:70000")
	_, badCA := client.New("https://127.0.0.1:1", client.WithCA([]byte("ca.pem")))
	_, badTimeout := client.New("127.0.0.1:1", client.WithTimeout(0))
	errs := []error{badContent, badReceiver, badPort, badCA, badTimeout}
	if slices.ContainsFunc(errs, func(err error) bool { return err == nil || errors.As(err, new(*client.Error)) }) {
		t.Errorf("got %v", errs)
	}
}
