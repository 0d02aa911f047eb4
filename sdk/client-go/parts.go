package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
	"uuid"

	"google.golang.org/grpc/codes"

	"caxton/client/caxtonv1"
)

const (
	// firstPartWait is the time to wait for a first part after a reply that the events are not known to bring.
	firstPartWait = time.Second
	// lastPartsWait is the time without a part after which events that must bring the reply have failed. They lag after a failover.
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
	message.Id = cmp.Or(message.Id, uuid.NewV4().String())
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
	message.SubscriptionToken = new(events.ResumeToken())

	var answer *caxtonv1.MessageAnswer
	var isWhole bool
	var askErr, partsErr error
	answered, parts := make(chan struct{}), make(chan *caxtonv1.Message)
	workers.Go(func() {
		defer close(answered)
		answer, askErr = c.channel.exchangeMessage(ctx, out, true)
	})
	workers.Go(func() {
		defer close(parts)
		isWhole, partsErr = readParts(ctx, events, cmp.Or(message.ReplyWith, message.Id), parts)
	})

	// The reply may overtake its parts. They are whole when the events have brought the reply too.
	var last *caxtonv1.Message
	isDue := func() bool { return last != nil || answer.GetReplied().GetReplyFollows() }
	// A reply with the performative of a part shows only by its id.
	hasPassedReply := func() bool { return last != nil && last.Id == answer.GetReplied().GetReply().GetId() }
	finish := func(isWhole bool, cause error) (*Reply, error) {
		if isWhole {
			return replyOf(answer.GetReplied()), nil
		}
		text := fmt.Sprintf("The actor has replied, but parts are missing. Ask again with the id %s to get the reply.", message.Id)
		missing := unanswered(codes.DataLoss, text, cause)
		if events.call.isClosed() || errors.Is(ctx.Err(), context.Canceled) {
			missing = events.call.cancelled(ctx)
		}
		missing.Sent, missing.NoEffect = true, false
		return nil, missing
	}
	for pending := answered; ; {
		if pending == nil && hasPassedReply() {
			return finish(true, nil)
		}
		var quiet <-chan time.Time
		if pending == nil && isDue() {
			quiet = time.After(lastPartsWait)
		} else if pending == nil {
			quiet = time.After(firstPartWait)
		}
		stream := events.live.Load()
		select {
		case part, more := <-parts:
			if more {
				out.onPart(part.Content)
				last = part
				continue
			}
			<-answered
			if askErr != nil {
				return nil, askErr
			}
			return finish(isWhole || hasPassedReply(), partsErr)
		case <-pending:
			if askErr != nil {
				return nil, askErr
			}
			pending = nil
		case <-quiet:
			// Only time without an interruption counts.
			if stream != nil && stream == events.live.Load() {
				// Only a stream that is still open can show that there were no parts.
				return finish(!isDue(), nil)
			}
		}
	}
}

// readParts passes on the parts whose InReplyTo is answered, until the reply itself comes. It returns true if it has.
func readParts(ctx context.Context, events *Subscription, answered string, parts chan<- *caxtonv1.Message) (bool, error) {
	for event, err := range events.All() {
		if err != nil {
			return false, err
		}
		if event.Message.GetInReplyTo() != answered {
			continue
		}
		if event.Message.Performative != partPerformative {
			return true, nil
		}
		select {
		case parts <- event.Message:
		case <-ctx.Done():
			return false, ctx.Err()
		}
	}
	return false, nil
}
