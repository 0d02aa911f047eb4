package client

import (
	"cmp"
	"context"
	"sync"
	"time"

	"github.com/google/uuid"

	"caxton/client/caxtonv1"
)

const (
	// firstPartWait is the time to wait for a first part after the reply itself.
	firstPartWait = time.Second
	// lastPartsWait is the time to wait for a further part. The events then bring the reply too, but lag after a failover.
	lastPartsWait    = 30 * time.Second
	partPerformative = "part"
)

// askWithParts subscribes to the parts of the reply, and then asks. Its goroutines have ended when it returns.
func (c *Client) askWithParts(ctx context.Context, out *outgoing) (*Reply, error) {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	message := out.message
	message.Id = cmp.Or(message.Id, uuid.NewString())
	message.ConversationId = cmp.Or(message.ConversationId, message.Id)
	events, err := c.subscribe(ctx, out.end, &caxtonv1.SubscribeMessagesRequest{
		ConversationId: message.ConversationId,
		RepliesFrom:    message.Receiver,
		Client:         message.Client,
		// Nodes of earlier releases ignore RepliesFrom.
		Address: message.Receiver,
	})
	if err != nil {
		return nil, err
	}

	var reply *Reply
	var askErr, partsErr error
	answered, parts := make(chan struct{}), make(chan Content)
	workers.Go(func() {
		defer close(answered)
		reply, askErr = c.ask(ctx, out)
	})
	workers.Go(func() {
		defer close(parts)
		partsErr = readParts(ctx, events, cmp.Or(message.ReplyWith, message.Id), parts)
	})

	// The reply may overtake the last parts. It comes with the events too, unless the agent is ephemeral.
	for unanswered, wait := answered, firstPartWait; ; {
		var quiet <-chan time.Time
		if unanswered == nil {
			quiet = time.After(wait)
		}
		stream := events.live.Load()
		select {
		case part, more := <-parts:
			if more {
				out.onPart(part)
				wait = lastPartsWait
				continue
			}
			<-answered
			if err := cmp.Or(askErr, partsErr); err != nil {
				return nil, err
			}
			return reply, nil
		case <-unanswered:
			if askErr != nil {
				return nil, askErr
			}
			unanswered = nil
		case <-quiet:
			// Only time without an interruption counts.
			if stream != nil && stream == events.live.Load() {
				return reply, nil
			}
		}
	}
}

// readParts passes on the parts whose InReplyTo is answered, until the reply itself comes.
func readParts(ctx context.Context, events *Subscription, answered string, parts chan<- Content) error {
	for event, err := range events.All() {
		if err != nil {
			return err
		}
		if event.Message.GetInReplyTo() != answered {
			continue
		}
		if event.Message.Performative != partPerformative {
			break
		}
		select {
		case parts <- event.Message.Content:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
