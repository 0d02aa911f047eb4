// The driver of the library for Go. test/clients/driver.ts describes the commands.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"math"
	"os"
	"runtime"
	"runtime/pprof"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/genproto/googleapis/rpc/code"

	"caxton/client"
	"caxton/client/caxtonv1"
)

type object = map[string]any

type command struct {
	ID, On, Target, TimeoutMs, AttemptsMax                                       int
	Op, Token, CA, TLSName, Client, To, As, Address, ResumeToken, Manifest, Name string
	MessageID, Performative, ContentType, ConversationID, ReplyWith              string
	Cert, Key, TokenFile                                                         string
	Queue                                                                        string
	Slots, QueueSlots, LeaseMs                                                   int
	Count, Width                                                                 int
	Receivers                                                                    []string
	Endpoints                                                                    []string
	InOrder, Parts, Abort                                                        bool
	Bytes, Module                                                                []byte
	Text                                                                         *string
	JSON                                                                         object
	Headers                                                                      map[string]string
}

// opened has the clients, the subscriptions and the servers, by the id of their command.
var opened sync.Map

func lookUp[T any](id int) T {
	value, _ := opened.Load(id)
	return value.(T)
}

func connect(c command) error {
	options := []client.Option{client.WithToken(c.Token), client.WithName(c.Client), client.WithTLSName(c.TLSName)}
	if c.CA != "" {
		options = append(options, client.WithCA([]byte(c.CA)))
	}
	if c.Cert != "" {
		options = append(options, client.WithCertificate([]byte(c.Cert), []byte(c.Key)))
	}
	if c.TokenFile != "" {
		options = append(options, client.WithTokenSource(func(context.Context) (string, error) {
			token, err := os.ReadFile(c.TokenFile)
			return string(token), err
		}))
	}
	if c.InOrder {
		options = append(options, client.InOrder())
	}
	if c.TimeoutMs != 0 {
		options = append(options, client.WithTimeout(time.Duration(c.TimeoutMs)*time.Millisecond))
	}
	if c.AttemptsMax != 0 {
		options = append(options, client.WithAttemptsMax(c.AttemptsMax))
	}
	caxton, err := client.New(strings.Join(c.Endpoints, ","), options...)
	if err == nil {
		opened.Store(c.ID, caxton)
	}
	return err
}

func (c command) content() any {
	if c.Text != nil {
		return *c.Text
	}
	if c.JSON != nil {
		return c.JSON
	}
	return c.Bytes
}

func (c command) options(emit func(object)) []client.MessageOption {
	options := []client.MessageOption{client.WithID(c.MessageID), client.WithFields(&caxtonv1.OutgoingMessage{
		Performative: c.Performative, ContentType: c.ContentType, ConversationId: c.ConversationID, ReplyWith: c.ReplyWith, Headers: c.Headers,
	})}
	if c.TimeoutMs != 0 {
		options = append(options, client.Within(time.Duration(c.TimeoutMs)*time.Millisecond))
	}
	if c.Parts {
		options = append(options, client.OnPart(func(part client.Content) { emit(object{"text": part.Text()}) }))
	}
	return options
}

func ask(ctx context.Context, caxton *client.Client, c command, emit func(object)) (object, error) {
	reply, err := caxton.Ask(ctx, c.To, c.content(), c.options(emit)...)
	if err != nil {
		return nil, err
	}
	var content any = reply.Text()
	switch c.As {
	case "bytes":
		content = reply.Content
	case "json":
		err = reply.JSON(&content)
	}
	return object{"id": reply.ID, "duplicate": reply.Duplicate, "sender": reply.Message.Sender, "content": content}, err
}

func sendMany(ctx context.Context, caxton *client.Client, c command) error {
	var next atomic.Int64
	var workers sync.WaitGroup
	errs := make([]error, c.Width)
	for worker := range errs {
		workers.Go(func() {
			for n := int(next.Add(1) - 1); n < c.Count && errs[worker] == nil; n = int(next.Add(1) - 1) {
				_, errs[worker] = caxton.Send(ctx, c.Receivers[n%len(c.Receivers)], strconv.Itoa(n))
			}
		})
	}
	workers.Wait()
	return errors.Join(errs...)
}

func subscribe(ctx context.Context, caxton *client.Client, c command, emit func(object)) error {
	events, err := caxton.Subscribe(ctx, &caxtonv1.SubscribeMessagesRequest{Address: c.Address, ResumeToken: c.ResumeToken})
	if err != nil {
		return err
	}
	opened.Store(c.ID, events)
	emit(object{"resumeToken": events.ResumeToken()})
	for event, err := range events.All() {
		if err != nil {
			return err
		}
		emit(object{"id": event.Message.Id, "text": string(event.Message.Content), "resumeToken": events.ResumeToken()})
	}
	return nil
}

type server struct {
	stop     context.CancelFunc
	released chan struct{}
	emit     func(object)
}

// Write takes the lines of the library's log.
func (s server) Write(line []byte) (int, error) {
	s.emit(object{"warning": string(line)})
	return len(line), nil
}

// cycle is an error that wraps itself.
type cycle struct{}

func (cycle) Error() string   { return "broken" }
func (c cycle) Unwrap() error { return c }

func (s server) handle(ctx context.Context, task *client.Task) (any, error) {
	text := ""
	if task.ContentType == "text/plain" {
		text = task.Text()
	}
	s.emit(object{"key": task.IdempotencyKey, "attempt": task.Attempt, "sender": task.Sender, "text": text})
	switch text {
	case "retry":
		if task.LastProgress != nil {
			return task.LastProgress.Text(), nil
		}
		return nil, errors.Join(task.Progress("half"), errors.New("not yet"))
	case "crash":
		panic("broken")
	case "reject":
		return nil, client.Reject(errors.New("no funds"))
	case "interrupt":
		return nil, client.Interrupted(errors.New("cut off"))
	case "deep-crash":
		return nil, fmt.Errorf("outer: %w", cycle{})
	case "deep-reject":
		return nil, fmt.Errorf("outer: %w", client.Reject(errors.New("no funds")))
	case "deep-cut":
		cut := fmt.Errorf("no funds: %w", client.Interrupted(errors.New("cut off")))
		return nil, errors.Join(cycle{}, client.Reject(cut))
	case "unencodable":
		return math.NaN(), nil
	case "huge":
		return make([]byte, 1<<25+1), nil
	case "nothing":
		return nil, nil
	case "flood":
		for range 400 {
			if err := task.Progress(make([]byte, 16384)); err != nil {
				return nil, err
			}
			time.Sleep(time.Millisecond)
		}
		s.emit(object{"isFlooded": true})
	case "hang":
		if err := task.Progress("waiting"); err != nil {
			return nil, err
		}
		<-ctx.Done()
		s.emit(object{"abortedBy": context.Cause(ctx).Error()})
		return nil, ctx.Err()
	case "quit":
		<-ctx.Done()
		return nil, nil
	case "quit-reject":
		<-ctx.Done()
		return nil, client.Reject(errors.New("gave up"))
	case "hold":
		<-s.released
		return object{"held": true}, ctx.Err()
	}
	return task.Content, nil
}

func serve(ctx context.Context, caxton *client.Client, c command, emit func(object)) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	s := server{stop, make(chan struct{}), emit}
	opened.Store(c.ID, s)
	options := []client.ServeOption{
		client.QueueSlots(c.QueueSlots),
		client.OnReady(func() { emit(object{"isReady": true}) }),
		client.LogTo(slog.New(slog.NewTextHandler(s, nil))),
	}
	if c.Slots != 0 {
		options = append(options, client.Slots(c.Slots))
	}
	if c.LeaseMs != 0 {
		options = append(options, client.Lease(time.Duration(c.LeaseMs)*time.Millisecond))
	}
	if c.Abort {
		options = append(options, client.AbortAfter(0))
	}
	return caxton.Serve(ctx, c.Queue, s.handle, options...)
}

func run(ctx context.Context, c command, emit func(object)) (object, error) {
	if c.Op == "connect" {
		return object{}, connect(c)
	}
	caxton := lookUp[*client.Client](c.On)
	switch c.Op {
	case "close":
		return object{}, caxton.Close()
	case "send":
		sent, err := caxton.Send(ctx, c.To, c.content(), c.options(emit)...)
		return object{"id": sent.GetId(), "duplicate": sent.GetDuplicate()}, err
	case "cancelMessage":
		outcome, err := caxton.Cancel(ctx, c.To, c.MessageID)
		return object{"outcome": outcome.String()}, err
	case "sendMany":
		return object{"isOrdered": false}, sendMany(ctx, caxton, c)
	case "ask":
		return ask(ctx, caxton, c, emit)
	case "subscribe":
		return object{}, subscribe(ctx, caxton, c, emit)
	case "cancel":
		lookUp[*client.Subscription](c.Target).Close()
		return object{}, nil
	case "deploy":
		request := &caxtonv1.DeployAgentRequest{Manifest: c.Manifest}
		if c.Module != nil {
			request.Source = &caxtonv1.DeployAgentRequest_Module{Module: c.Module}
		}
		deployed, err := caxton.Agents.DeployAgent(ctx, request)
		return object{"name": deployed.GetAgent().GetName()}, err
	case "createToken":
		created, err := caxton.Tokens.CreateToken(ctx, &caxtonv1.CreateTokenRequest{Name: c.Name})
		return object{"secret": created.GetSecret()}, err
	case "serve":
		return object{}, serve(ctx, caxton, c, emit)
	case "release":
		close(lookUp[server](c.Target).released)
		return object{}, nil
	case "stop":
		lookUp[server](c.Target).stop()
		return object{}, nil
	}
	return nil, errors.New("unknown op " + c.Op)
}

func failure(e *client.Error) object {
	findings := []string{}
	for _, finding := range e.Findings {
		findings = append(findings, finding.At)
	}
	return object{
		"code": e.Code, "status": code.Code(e.Status).String(), "message": e.Message, "hint": e.Hint,
		"findings": findings, "traceId": e.TraceID, "retryable": e.Retryable,
		"retryAfterMs": e.RetryAfter.Milliseconds(), "isAnswer": e.Answered, "isSent": e.Sent, "noEffect": e.NoEffect,
	}
}

func answer(c command) {
	write := func(key string, value any) {
		// Encode writes a line with one call, and calls on a file do not mix.
		if err := json.NewEncoder(os.Stdout).Encode(object{"id": c.ID, key: value}); err != nil {
			log.Fatal(err)
		}
	}
	result, err := run(context.Background(), c, func(event object) { write("event", event) })
	if e, ok := errors.AsType[*client.Error](err); ok {
		write("error", failure(e))
	} else if err != nil {
		write("thrown", err.Error())
	} else {
		write("result", result)
	}
}

func main() {
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var c command
		if err := input.Decode(&c); err != nil {
			log.Fatal(err)
		}
		go answer(c)
	}
	for _, value := range opened.Range {
		if caxton, ok := value.(*client.Client); ok {
			caxton.Close()
		}
	}
	// A Go program ends whatever still runs, so leaked goroutines have to be reported.
	for end := time.Now().Add(time.Minute); runtime.NumGoroutine() > 1; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			log.Fatal("goroutines are left: ", pprof.Lookup("goroutine").WriteTo(os.Stderr, 1))
		}
	}
}
