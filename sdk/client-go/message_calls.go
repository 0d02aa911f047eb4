package client

import (
	"context"
	"crypto/rand"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"caxton/client/caxtonv1"
)

const (
	// answerGrace is the time after the timeout of an ask in which the server can answer that the timeout has passed.
	answerGrace = 5 * time.Second
	// askTimeoutMax is the longest wait that the server accepts. An ask with a later deadline is repeated after it.
	askTimeoutMax = 24 * time.Hour
	// unsupportedFor is the time for which the client makes single calls after it has found no stream.
	unsupportedFor = time.Minute
	// callBytes is the most that a call adds to a request besides its message and its trace context.
	callBytes = 40
	// receiversMax is the number of receivers from which on all free series are forgotten.
	receiversMax = 65536
)

// series gives the ids cx.SERIES.1, cx.SERIES.2 and so on. OutgoingMessage.id in message.proto says why.
type series struct {
	receiver string
	prefix   string
	last     int64
}

func newSeries(receiver string) *series {
	address := receiver
	if strings.Count(receiver, "/") == 1 {
		address += "/default"
	}
	hash := fnv.New32a()
	hash.Write([]byte(address))
	var random [8]byte
	rand.Read(random[:])
	return &series{receiver: receiver, prefix: fmt.Sprintf("cx.%08x%x.", hash.Sum32(), random)}
}

// messageCalls chooses the way for each send and ask: a single call if it is alone, and otherwise a stream.
//
// Calls block, so those that overlap come from different goroutines and have no order. Unlike the other libraries, this
// one therefore holds no call back for another.
type messageCalls struct {
	mu               sync.Mutex
	inFlight         int
	current          *exchange
	unsupportedUntil time.Time
	free             map[string][]*series
}

// begin counts a call. If its message has no id, it gives it one, because the message could not be sent again safely.
func (m *messageCalls) begin(message *caxtonv1.OutgoingMessage) (taken *series) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inFlight++
	if message.Id != "" {
		return nil
	}
	if free := m.free[message.Receiver]; len(free) > 0 {
		taken, m.free[message.Receiver] = free[len(free)-1], free[:len(free)-1]
	} else {
		taken = newSeries(message.Receiver)
	}
	taken.last++
	message.Id = taken.prefix + strconv.FormatInt(taken.last, 10)
	return taken
}

// end takes the series back, which is nil unless its call has succeeded.
func (m *messageCalls) end(freed *series) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inFlight--
	if freed == nil {
		return
	}
	if m.free == nil || len(m.free) > receiversMax {
		m.free = map[string][]*series{}
	}
	m.free[freed.receiver] = append(m.free[freed.receiver], freed)
}

func (m *messageCalls) wantsStream() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return (m.inFlight > 1 || m.current != nil && !m.current.isRetired()) && time.Now().After(m.unsupportedUntil)
}

// enqueue returns the stream that has accepted the call, or nil.
func (m *messageCalls) enqueue(p *pending, target *node, token string) *exchange {
	m.mu.Lock()
	defer m.mu.Unlock()
	if x := m.current; x != nil {
		if x.target == target && x.token == token && x.add(p) {
			return x
		}
		x.retire()
	}
	m.current = openExchange(target, token, func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.unsupportedUntil = time.Now().Add(unsupportedFor)
	})
	if m.current.add(p) {
		return m.current
	}
	return nil
}

// exchangeMessage makes a send or an ask, with its repeats. The answer is no failure.
func (ch *channel) exchangeMessage(ctx context.Context, out *outgoing, ask bool) (answer *caxtonv1.MessageAnswer, err error) {
	taken := ch.messages.begin(out.message)
	var freed *series
	defer func() { ch.messages.end(freed) }()
	c := &call{channel: ch, end: out.end, repeatable: true}
	deadline := out.end
	if ask {
		deadline = deadline.Add(answerGrace)
	}
	err = c.run(ctx, func(target *node) error {
		token, err := c.tokenUntil(ctx, c.end)
		if err != nil {
			return err
		}
		// A stream adds the age when it writes the call, which may be much later.
		out.message.RetryAgeMs = nil
		if answer, err = c.streamed(ctx, target, token, deadline, out.message, ask); err == errNoStream {
			out.message.RetryAgeMs = retryAgeMs(c.uncertainSince)
			answer, err = c.single(withToken(ctx, token), target, deadline, out.message, ask)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	freed = taken
	return answer, nil
}

func (c *call) single(ctx context.Context, target *node, deadline time.Time, message *caxtonv1.OutgoingMessage, ask bool) (*caxtonv1.MessageAnswer, error) {
	if ask {
		request, response := &caxtonv1.AskRequest{Message: message, TimeoutMs: askTimeoutMs(c.end)}, &caxtonv1.AskResponse{}
		err := c.unary(ctx, target, deadline, caxtonv1.MessageService_Ask_FullMethodName, request, response)
		return &caxtonv1.MessageAnswer{Result: &caxtonv1.MessageAnswer_Replied{Replied: response}}, err
	}
	request, response := &caxtonv1.SendMessageRequest{Message: message}, &caxtonv1.SendMessageResponse{}
	err := c.unary(ctx, target, deadline, caxtonv1.MessageService_SendMessage_FullMethodName, request, response)
	return &caxtonv1.MessageAnswer{Result: &caxtonv1.MessageAnswer_Sent{Sent: response}}, err
}

// streamed makes one attempt on a stream, or returns errNoStream.
func (c *call) streamed(ctx context.Context, target *node, token string, deadline time.Time, message *caxtonv1.OutgoingMessage, ask bool) (*caxtonv1.MessageAnswer, error) {
	// A single call gets the error of a call that is over before it begins.
	if ctx.Err() != nil || c.isClosed() || time.Until(c.end) <= 0 || !c.messages.wantsStream() {
		return nil, errNoStream
	}
	p := newPending(ctx, message, ask, c.end)
	if p == nil {
		return nil, errNoStream
	}
	p.uncertainSince = c.uncertainSince
	x := c.messages.enqueue(p, target, token)
	if x == nil {
		return nil, errNoStream
	}
	timer := time.NewTimer(time.Until(deadline))
	defer timer.Stop()
	cause := context.DeadlineExceeded
	select {
	case <-p.done:
		return c.outcomeOf(ctx, target, p)
	case <-timer.C:
	case <-ctx.Done():
		cause = ctx.Err()
	}
	c.noteSent(x.abandon(p))
	return nil, c.failure(ctx, target, status.FromContextError(cause).Err(), nil)
}

func (c *call) outcomeOf(ctx context.Context, target *node, p *pending) (*caxtonv1.MessageAnswer, error) {
	if p.err == errNoStream {
		return nil, errNoStream
	}
	c.noteSent(p.written || len(p.trailer) > 0)
	if p.err != nil {
		return nil, c.failure(ctx, target, p.err, p.trailer)
	}
	failure := p.answer.GetFailure()
	if failure == nil {
		return p.answer, nil
	}
	detail, _ := proto.Marshal(failure.Error)
	cause := status.Error(codes.Code(failure.GrpcStatus), failure.Error.GetMessage())
	return nil, c.failure(ctx, target, cause, metadata.Pairs(errorTrailer, string(detail)))
}

// newPending returns nil if only a single call can carry the headers of the context, or report a fault of the message.
func newPending(ctx context.Context, message *caxtonv1.OutgoingMessage, ask bool, end time.Time) *pending {
	call := &caxtonv1.MessageCall{Ask: ask, Message: &caxtonv1.OutgoingMessage{}}
	headers, _ := metadata.FromOutgoingContext(ctx)
	for key, values := range headers {
		if key != "traceparent" || len(values) != 1 || !isTokenText(values[0]) {
			return nil
		}
		call.Traceparent = values[0]
	}
	// The stream gets the encoded message, because a caller that has given up may change its content.
	encoded, err := proto.Marshal(message)
	if err != nil {
		return nil
	}
	call.Message.ProtoReflect().SetUnknown(encoded)
	return &pending{call: call, bytes: callBytes + len(encoded) + len(call.Traceparent), end: end, done: make(chan struct{})}
}

func askTimeoutMs(end time.Time) uint32 {
	return uint32(min(max(time.Until(end), 0).Milliseconds()+1, askTimeoutMax.Milliseconds()))
}
