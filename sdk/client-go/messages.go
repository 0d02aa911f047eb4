package client

import (
	"context"
	"fmt"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"caxton/client/caxtonv1"
)

// Reply is the reply of an actor.
type Reply struct {
	Content
	// ID is the id of the message that was sent.
	ID string
	// Duplicate is true if a message with this id was accepted before. This is then the reply to that message.
	Duplicate bool
	Message   *caxtonv1.Message
}

type outgoing struct {
	message *caxtonv1.OutgoingMessage
	end     time.Time
	onPart  func(Content)
}

// MessageOption is an option of [Client.Send] and [Client.Ask].
type MessageOption func(*outgoing)

// WithID sets the id of the message, so that it can be sent again later. By default, the client generates one.
func WithID(id string) MessageOption { return func(o *outgoing) { o.message.Id = id } }

// WithFields copies the fields that are not empty, such as Performative, ConversationId or Headers, into the message.
func WithFields(fields *caxtonv1.OutgoingMessage) MessageOption {
	return func(o *outgoing) { proto.Merge(o.message, fields) }
}

// Within sets the time of this call, including its retries. Unlike a deadline of the context, it leaves the server time
// to answer ASK_TIMEOUT.
func Within(timeout time.Duration) MessageOption {
	return func(o *outgoing) { o.end = time.Now().Add(timeout) }
}

// OnPart lets [Client.Ask] call handle with each part that the actor writes before its reply. The calls are made in
// order, on the goroutine of Ask. Send ignores this option.
func OnPart(handle func(part Content)) MessageOption { return func(o *outgoing) { o.onPart = handle } }

// Send sends a message to the actor namespace/agent/key, and returns when the message is durable. A string is sent as
// text, a []byte as it is, and any other value as JSON.
func (c *Client) Send(ctx context.Context, to string, content any, options ...MessageOption) (*caxtonv1.SendMessageResponse, error) {
	out, err := c.prepare(ctx, to, content, options)
	if err != nil {
		return nil, err
	}
	answer, err := c.channel.exchangeMessage(ctx, out, false)
	return answer.GetSent(), err
}

// Ask sends a message as [Client.Send] does, and returns the reply of the actor.
func (c *Client) Ask(ctx context.Context, to string, content any, options ...MessageOption) (*Reply, error) {
	out, err := c.prepare(ctx, to, content, options)
	if err != nil {
		return nil, err
	}
	if out.onPart != nil {
		return c.askWithParts(ctx, out)
	}
	answer, err := c.channel.exchangeMessage(ctx, out, true)
	if err != nil {
		return nil, err
	}
	return replyOf(answer.GetReplied()), nil
}

// Cancel cancels this client's message with the id, whether it waits, runs or arrives later. It returns when that is
// durable, which is before the handler has ended.
func (c *Client) Cancel(ctx context.Context, to, id string) (caxtonv1.CancelOutcome, error) {
	answer, err := c.Messages.CancelMessage(ctx, &caxtonv1.CancelMessageRequest{Receiver: to, Id: id, Client: c.channel.name})
	return answer.GetOutcome(), err
}

func replyOf(response *caxtonv1.AskResponse) *Reply {
	return &Reply{response.GetReply().GetContent(), response.GetId(), response.GetDuplicate(), response.GetReply()}
}

func (c *Client) prepare(ctx context.Context, to string, content any, options []MessageOption) (*outgoing, error) {
	if !utf8.ValidString(to) {
		return nil, fmt.Errorf("the receiver %q is not valid UTF-8", to)
	}
	encoded, contentType, err := encode(content)
	if err != nil {
		return nil, err
	}
	out := &outgoing{
		message: &caxtonv1.OutgoingMessage{Client: c.channel.name, ContentType: contentType},
		end:     endOf(ctx, c.channel.timeout),
	}
	for _, option := range options {
		option(out)
	}
	out.message.Receiver, out.message.Content = to, encoded
	return out, nil
}
