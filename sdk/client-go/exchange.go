package client

import (
	"context"
	"errors"
	"io"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"caxton/client/caxtonv1"
)

const (
	// limitsWait is the time after which the client assumes that a proxy holds the limits back.
	limitsWait = 2 * time.Second
	// idleCheck is the time between two checks whether a stream is still used.
	idleCheck = time.Second
	// batchBytes is the usual size of a full request. The node begins with it while the client writes the next one.
	batchBytes = 256 * 1024
)

// errNoStream tells a caller to make a single call instead.
var errNoStream = errors.New("the stream can't carry the call")

type exchangeStream = grpc.BidiStreamingClient[caxtonv1.ExchangeMessagesRequest, caxtonv1.ExchangeMessagesResponse]

// pending is one attempt on a stream. The mutex of its exchange guards it until done is closed.
type pending struct {
	call *caxtonv1.MessageCall
	// bytes is the most that the call adds to a request.
	bytes int
	end   time.Time
	done  chan struct{}
	// uncertainSince is that of the call.
	uncertainSince time.Time

	written, abandoned bool
	// The outcome is answer, or else err with its trailer.
	answer  *caxtonv1.MessageAnswer
	err     error
	trailer metadata.MD
}

// exchange is one stream of ExchangeMessages, to one node and with one token. message.proto has its rules.
//
//  1. It owns the calls that add has accepted, and ends each once: with its answer, or with the error of the stream.
//  2. After retire it accepts no calls. It still writes the queued ones, and reads their answers.
//  3. Its goroutines end with the stream, which ends when no caller has waited for it for some time.
type exchange struct {
	target *node
	token  string
	// wake tells the writer that it may have work.
	wake chan struct{}

	mu         sync.Mutex
	limits     *caxtonv1.ExchangeLimits
	queue      []*pending
	unanswered map[uint32]*pending
	lastID     uint32
	// abandoned counts the unanswered calls for which no caller waits.
	abandoned     int
	used, retired bool
}

// openExchange calls unsupported if the server or a proxy has no such stream.
func openExchange(target *node, token string, unsupported func()) *exchange {
	x := &exchange{target: target, token: token, wake: make(chan struct{}, 1), unanswered: map[uint32]*pending{}}
	go func() {
		ctx, cancel := context.WithCancel(withToken(context.Background(), token))
		defer cancel()
		go x.endWhenIdle(ctx, cancel)
		trailer, err := x.run(ctx, cancel)
		if err == errNoStream {
			unsupported()
		}
		x.fail(trailer, err)
	}()
	return x
}

// add returns false if the call needs another stream.
func (x *exchange) add(p *pending) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	// Cancelled asks keep their places until they time out.
	if x.retired || x.abandoned > int(x.limits.GetCallsMax()/2) {
		return false
	}
	x.queue, x.used = append(x.queue, p), true
	x.wakeWriter()
	return true
}

// abandon ends the wait for a call, and returns whether the call was written.
func (x *exchange) abandon(p *pending) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	p.abandoned = true
	if x.unanswered[p.call.CallId] == p {
		x.abandoned++
	}
	return p.written
}

func (x *exchange) retire() {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.retired = true
	x.wakeWriter()
}

func (x *exchange) isRetired() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.retired
}

func (x *exchange) wakeWriter() {
	select {
	case x.wake <- struct{}{}:
	default:
	}
}

// run reads the stream, and returns the reason for its end.
func (x *exchange) run(ctx context.Context, cancel func()) (metadata.MD, error) {
	stream, err := caxtonv1.NewMessageServiceClient(x.target.conn).ExchangeMessages(ctx)
	if err != nil {
		return nil, err
	}
	timer := time.AfterFunc(limitsWait, cancel)
	response, err := stream.Recv()
	inTime := timer.Stop()
	if err != nil && (status.Code(err) == codes.Unavailable || answerIn(stream.Trailer(), err) != nil) {
		return stream.Trailer(), err
	}
	if !inTime || response.GetLimits() == nil {
		return nil, errNoStream
	}
	x.mu.Lock()
	x.limits = response.Limits
	x.mu.Unlock()
	go x.write(ctx, stream)
	for err == nil {
		x.deliver(response.Answers)
		response, err = stream.Recv()
	}
	if err == io.EOF {
		err = status.Error(codes.Unavailable, "the stream has ended")
	}
	return stream.Trailer(), err
}

func (x *exchange) write(ctx context.Context, stream exchangeStream) {
	for {
		switch calls, isLast := x.batch(); {
		case len(calls) > 0:
			if stream.Send(&caxtonv1.ExchangeMessagesRequest{Calls: calls}) != nil {
				// The reader gets the reason.
				return
			}
		case isLast:
			_ = stream.CloseSend()
			return
		default:
			select {
			case <-x.wake:
			case <-ctx.Done():
				return
			}
		}
	}
}

// batch takes the calls of the next request from the queue. isLast is true if no further call will come.
func (x *exchange) batch() (calls []*caxtonv1.MessageCall, isLast bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	bytesMax := int(x.limits.BatchBytesMax)
	space := min(int(x.limits.BatchCallsMax), int(x.limits.CallsMax)-len(x.unanswered))
	for bytes := 0; len(x.queue) > 0 && len(calls) < space; x.queue[0], x.queue = nil, x.queue[1:] {
		p := x.queue[0]
		if p.abandoned {
			continue
		}
		if p.bytes > bytesMax {
			p.err = errNoStream
			close(p.done)
			continue
		}
		if bytes += p.bytes; len(calls) > 0 && bytes > min(batchBytes, bytesMax) {
			break
		}
		for x.lastID++; x.unanswered[x.lastID] != nil; {
			x.lastID++
		}
		p.call.CallId, p.written, x.unanswered[x.lastID] = x.lastID, true, p
		p.call.Message.RetryAgeMs = retryAgeMs(p.uncertainSince)
		if p.call.Ask {
			p.call.TimeoutMs = askTimeoutMs(p.end)
		}
		calls = append(calls, p.call)
	}
	return calls, x.retired && len(x.queue) == 0
}

func (x *exchange) deliver(answers []*caxtonv1.MessageAnswer) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, answer := range answers {
		if p := x.unanswered[answer.CallId]; p != nil {
			delete(x.unanswered, answer.CallId)
			if p.abandoned {
				x.abandoned--
			}
			p.answer = answer
			close(p.done)
		}
	}
	if len(x.queue) > 0 {
		x.wakeWriter()
	}
}

func (x *exchange) fail(trailer metadata.MD, err error) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, p := range x.unanswered {
		x.queue = append(x.queue, p)
	}
	for _, p := range x.queue {
		p.err, p.trailer = err, trailer
		close(p.done)
	}
	x.retired, x.queue, x.unanswered = true, nil, nil
}

// endWhenIdle first closes the client's side. It cancels the stream if the node does not end it then, because the node
// waits for the replies to abandoned asks, or is lost.
func (x *exchange) endWhenIdle(ctx context.Context, cancel func()) {
	ticker := time.NewTicker(idleCheck)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		x.mu.Lock()
		idle := !x.used && len(x.unanswered) == x.abandoned
		for _, p := range x.queue {
			idle = idle && p.abandoned
		}
		if idle && x.retired {
			cancel()
		}
		x.used, x.retired = false, x.retired || idle
		x.wakeWriter()
		x.mu.Unlock()
	}
}
