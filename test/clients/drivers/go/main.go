// The driver of the library for Go. test/clients/driver.ts describes the commands.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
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
	Count, Width                                                                 int
	Receivers                                                                    []string
	Endpoints                                                                    []string
	InOrder, Parts                                                               bool
	Bytes, Module                                                                []byte
	Text                                                                         *string
	JSON                                                                         object
	Headers                                                                      map[string]string
}

// opened has the clients and the subscriptions, by the id of their command.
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
