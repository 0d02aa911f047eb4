package client

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"caxton/client/caxtonv1"
)

const (
	leaseDefault = 30 * time.Second
	reportsMax   = 1000
	requestBytes = 1024 * 1024
	// brokenLease is the time that the default lease lasts after a stream has broken.
	brokenLease = 5 * time.Second
	// delivery is about the most by which the node's clock for an attempt starts before the task arrives.
	delivery = time.Second
	// reopenDelayMax is below brokenLease.
	reopenDelayMax = time.Second
	// leaseCheck is the time between the checks for a due heartbeat and for lapsed leases.
	leaseCheck = 100 * time.Millisecond
	// stopWait is the time for which a stop waits for answers after its last handler. Without an abort it waits for a
	// lease, if that is longer.
	stopWait = 5 * time.Second
)

// The causes of the end of a handler's context.
var (
	errTaskEnded = errors.New("the node has ended the attempt, such as for a cancellation")
	errTimedOut  = errors.New("the attempt has timed out")
	errLeaseLost = errors.New("the task's lease has lapsed")
	errStopping  = errors.New("the program is stopping")
)

type serveSettings struct {
	slots, queueSlots int
	lease, abortAfter time.Duration
	onReady           func()
	logger            *slog.Logger
}

// ServeOption is an option of [Client.Serve].
type ServeOption func(*serveSettings)

// Slots sets the number of tasks that this program runs at once. The default is 10.
func Slots(count int) ServeOption { return func(s *serveSettings) { s.slots = count } }

// QueueSlots limits the tasks that all programs of the queue run at once. If programs differ, the lowest limit counts.
func QueueSlots(count int) ServeOption { return func(s *serveSettings) { s.queueSlots = count } }

// Lease sets the time without a renewal after which an attempt counts as lost. The default is 30 seconds, but only 5
// once the node has seen the connection break.
func Lease(lease time.Duration) ServeOption { return func(s *serveSettings) { s.lease = lease } }

// AbortAfter cancels the contexts of the handlers that still run this long after the context of Serve has ended. By
// default, they may finish.
func AbortAfter(grace time.Duration) ServeOption {
	return func(s *serveSettings) { s.abortAfter = grace }
}

// OnReady lets Serve call ready, in a goroutine of its own, when a node has first admitted the program.
func OnReady(ready func()) ServeOption { return func(s *serveSettings) { s.onReady = ready } }

// LogTo sets the logger for problems that don't end Serve: a lost connection, a panic of a handler, or a result that
// may be lost. The default is [slog.Default].
func LogTo(logger *slog.Logger) ServeOption { return func(s *serveSettings) { s.logger = logger } }

// Serve runs the tasks of a queue, whose name has the form namespace/name, each in a goroutine of its own.
//
// When ctx ends, Serve takes no further tasks, and returns nil once the running ones have ended and their results are
// durable. If no node confirms a result within a lease, or within 5 seconds once [AbortAfter] has passed, it drops
// the rest with a warning. [Client.Close] cancels the handlers, and lets Serve return nil at once. Until then, Serve waits
// for any outage, and fails only if a node refuses the program for good, such as for a missing permission.
func (c *Client) Serve(ctx context.Context, queue string, handler TaskHandler, options ...ServeOption) error {
	s := serveSettings{slots: 10, abortAfter: math.MaxInt64, logger: slog.Default()}
	for _, option := range options {
		option(&s)
	}
	offer, err := s.offer(queue)
	if err != nil {
		return err
	}
	s.lease, s.logger = cmp.Or(s.lease, leaseDefault), s.logger.With("queue", queue)
	// The streams and the handlers outlast ctx.
	lifetime, end := context.WithCancelCause(context.WithoutCancel(ctx))
	defer end(errStopping)
	server := &queueServer{
		serveSettings: s, channel: c.channel, offer: offer, handler: handler,
		reports: make(chan *caxtonv1.TaskReport), attempts: map[string]*taskAttempt{}, due: map[string]*taskAttempt{},
	}
	return server.run(lifetime, ctx.Done())
}

func (s serveSettings) offer(queue string) (*caxtonv1.ServeTasksRequest, error) {
	namespace, name, _ := strings.Cut(strings.ToValidUTF8(queue, "?"), "/")
	switch {
	case strings.Count(queue, "/") != 1:
		return nil, fmt.Errorf("a queue is named namespace/name, not %q", queue)
	case min(s.slots, s.queueSlots) < 0 || max(s.slots, s.queueSlots) > math.MaxInt32:
		return nil, fmt.Errorf("the slots are out of range: Slots is %d, and QueueSlots is %d", s.slots, s.queueSlots)
	case s.lease != 0 && s.lease < time.Second || s.lease > 24*time.Hour:
		return nil, fmt.Errorf("a lease needs 1s to 24h, found %s", s.lease)
	}
	host, _ := os.Hostname()
	host = regexp.MustCompile(`[^\w.-]`).ReplaceAllString(host, "")
	return &caxtonv1.ServeTasksRequest{
		Namespace: namespace, Queue: name, Program: fmt.Sprintf("%.64s-%d-%08x", host, os.Getpid(), rand.Uint32()),
		Slots: uint32(s.slots), QueueSlots: uint32(s.queueSlots), LeaseMs: uint32(s.lease.Milliseconds()),
		TakesPieces: true,
	}, nil
}

type taskAttempt struct {
	ctx   context.Context
	abort context.CancelCauseFunc
	// renewed is the time of the task or of its newest renewal.
	renewed time.Time
	// progress is the newest progress, until it is written on the present stream. final is set when the handler has ended.
	progress, final *caxtonv1.TaskReport
	// newestProgress is kept for the next stream, because a node may die before it has stored the progress.
	newestProgress *caxtonv1.TaskReport
	// writtenOn is the last stream on which final was written.
	writtenOn *taskStream
	// timeoutAt is zero without a limit.
	timeoutAt time.Time
	// ending is why the lease has ended, once a node has said that it has.
	ending error
}

// queueServer owns the attempts, from their task until a node has answered their final report. They outlast the
// streams. Only the goroutine of Serve uses the fields. ServeTasks in task.proto has the rules.
type queueServer struct {
	serveSettings
	channel  *channel
	offer    *caxtonv1.ServeTasksRequest
	handler  TaskHandler
	reports  chan *caxtonv1.TaskReport
	stream   *taskStream
	attempts map[string]*taskAttempt
	// due has the attempts with a report that is not written on the present stream.
	due map[string]*taskAttempt
	// unstarted has the leases of the tasks that arrived after an abort. They are held until Done, which releases them.
	unstarted []string
	// failures counts the streams that have ended since the last admission.
	failures   int
	isDraining bool
	// idleSince is the time at which a stop has found all handlers ended.
	idleSince time.Time
}

func (q *queueServer) run(ctx context.Context, stop <-chan struct{}) error {
	handlers, abortAll := context.WithCancelCause(ctx)
	defer abortAll(errStopping)
	checks := time.NewTicker(leaseCheck)
	defer checks.Stop()
	var abort <-chan time.Time
	q.stream = openTaskStream(ctx, q.channel, 0, q.lease/2)
	// A stream that has begun is closed properly, so that the node does not count attempts that were on their way.
	for !q.isDone() || q.stream.hasBegun {
		select {
		case <-stop:
			stop, abort = nil, time.After(q.abortAfter)
			q.isDraining, q.stream.heartbeatAt = true, time.Time{}
		case <-abort:
			abortAll(errStopping)
		case <-q.channel.closed:
			return nil
		case <-q.stream.writable:
			q.stream.isIdle = true
		case response := <-q.stream.responses:
			q.received(response, handlers.Err() != nil)
			for _, item := range response.Tasks {
				task := q.stream.pieces.join(item)
				if task == nil {
					continue
				}
				if handlers.Err() != nil {
					q.unstarted = append(q.unstarted, task.Lease)
				} else if !q.isDone() {
					q.start(handlers, ctx.Done(), task)
				}
			}
		case err := <-q.stream.ended:
			if q.isDone() || q.channel.isClosed() {
				return nil
			}
			if err := q.reopen(ctx, err); err != nil {
				return err
			}
		case report := <-q.reports:
			q.keep(report)
		case <-checks.C:
			for _, attempt := range q.attempts {
				if attempt.final == nil && time.Since(attempt.renewed) > q.lease {
					attempt.abort(errLeaseLost)
				}
			}
			if q.isDraining && q.isOverdue(handlers.Err() != nil) {
				if len(q.attempts) > 0 {
					q.logger.Warn("stopped without a node's answer: results or errors may be lost", "count", len(q.attempts))
				}
				return nil
			}
		}
		q.write()
	}
	return nil
}

// isDone is true when the program has stopped. It starts no task after that.
func (q *queueServer) isDone() bool { return q.isDraining && len(q.attempts) == 0 }

// isOverdue is true if a stop has waited long enough for a node.
func (q *queueServer) isOverdue(isAborting bool) bool {
	for _, attempt := range q.attempts {
		if attempt.final == nil {
			q.idleSince = time.Time{}
			return false
		}
	}
	q.idleSince = cmp.Or(q.idleSince, time.Now())
	idle := time.Since(q.idleSince)
	return idle > stopWait && (isAborting || idle > q.lease)
}

// reopen replaces the stream that has ended with err, or returns err if another stream would not help.
func (q *queueServer) reopen(ctx context.Context, err error) error {
	e, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	mayPass := e.Retryable || e.Status == codes.Unavailable || e.Status == codes.DeadlineExceeded
	if e.Status == codes.Unauthenticated {
		// A node ends a stream when its token expires. If the next token is refused too, the stream is not admitted.
		mayPass = q.stream.terms != nil && q.channel.tokenSource != nil
	}
	if !mayPass {
		return err
	}
	// The reason may change, so this repeats about once a minute.
	if q.failures++; q.failures%100 == 2 {
		q.logger.Warn("can't serve, and keeps trying", "error", err)
	}
	delay := min(reopenDelayMax, backoffFirst<<min(q.failures-1, 10))
	q.stream = openTaskStream(ctx, q.channel, delay/2+rand.N(delay/2), q.lease/2)
	for lease, attempt := range q.attempts {
		if attempt.final.GetKind() != caxtonv1.TaskReportKind_TASK_REPORT_KIND_SUCCEEDED {
			attempt.progress = attempt.newestProgress
		}
		q.due[lease] = attempt
	}
	return nil
}

func (q *queueServer) received(response *caxtonv1.ServeTasksResponse, isAborting bool) {
	if response.Terms != nil {
		q.stream.terms, q.failures = response.Terms, 0
		if q.onReady != nil {
			go q.onReady()
			q.onReady = nil
		}
	}
	for _, lease := range response.Renewed {
		if attempt := q.attempts[lease]; attempt != nil {
			attempt.renewed = time.Now()
			// A stop waits for a large result that is on its way.
			pieceBytes := cmp.Or(int(q.stream.terms.GetPieceBytes()), math.MaxInt32)
			if len(attempt.final.GetContent()) > pieceBytes && !isAborting {
				q.idleSince = time.Time{}
			}
		}
	}
	for _, lease := range response.Stop {
		if attempt := q.attempts[lease]; attempt != nil {
			attempt.abort(q.ended(attempt))
		}
	}
	for _, lease := range response.Refused {
		attempt := q.attempts[lease]
		hasResult := attempt != nil && attempt.final.GetKind() == caxtonv1.TaskReportKind_TASK_REPORT_KIND_SUCCEEDED
		if hasResult && q.ended(attempt) == errLeaseLost {
			q.logger.Warn("a result may have come too late: its lease had lapsed")
		}
	}
	for _, lease := range append(response.Accepted, response.Refused...) {
		if attempt := q.attempts[lease]; attempt != nil {
			attempt.abort(nil)
			delete(q.attempts, lease)
			// A stop waits for as long as its reports make progress.
			q.idleSince = time.Time{}
		}
	}
}

// ended is called when a node has ended the lease. The node gives no reason, so it derives one from the times.
func (q *queueServer) ended(attempt *taskAttempt) error {
	reason := errTaskEnded
	if time.Since(attempt.renewed) > cmp.Or(time.Duration(q.offer.LeaseMs)*time.Millisecond, brokenLease) {
		reason = errLeaseLost
	} else if !attempt.timeoutAt.IsZero() && time.Now().After(attempt.timeoutAt) {
		reason = errTimedOut
	}
	attempt.ending = cmp.Or(attempt.ending, reason)
	return attempt.ending
}

// start runs the handler. Its reports are dropped once ended is closed.
func (q *queueServer) start(ctx context.Context, ended <-chan struct{}, offered *caxtonv1.Task) {
	attempt := &taskAttempt{renewed: time.Now()}
	attempt.ctx, attempt.abort = context.WithCancelCause(ctx)
	q.attempts[offered.Lease] = attempt
	task := taskOf(offered, func(report *caxtonv1.TaskReport) {
		report.Lease = offered.Lease
		select {
		case q.reports <- report:
		case <-ended:
		}
	})
	if task.Timeout > 0 {
		attempt.timeoutAt = attempt.renewed.Add(max(task.Timeout/2, task.Timeout-delivery))
	}
	go task.run(attempt.ctx, q.handler, int(q.stream.terms.GetResultBytesMax()), q.logger)
}

func (q *queueServer) keep(report *caxtonv1.TaskReport) {
	attempt := q.attempts[report.Lease]
	if attempt == nil || attempt.final != nil {
		return
	}
	if report.Kind == caxtonv1.TaskReportKind_TASK_REPORT_KIND_PROGRESS {
		attempt.progress, attempt.newestProgress = report, report
	} else {
		attempt.final = report
	}
	q.due[report.Lease] = attempt
}

// write gives an idle writer its next request, if one is due.
func (q *queueServer) write() {
	s := q.stream
	if !s.isIdle {
		return
	}
	var request *caxtonv1.ServeTasksRequest
	switch {
	case !s.hasBegun && q.isDone():
		return
	case !s.hasBegun:
		q.offer.Stream++
		request, s.hasBegun = q.heartbeat(), true
		proto.Merge(request, q.offer)
	case s.terms == nil:
		return
	case !time.Now().Before(s.heartbeatAt):
		request = q.heartbeat()
		s.heartbeatAt = time.Now().Add(time.Duration(s.terms.HeartbeatMs) * time.Millisecond)
	case q.isDone():
		request = &caxtonv1.ServeTasksRequest{Done: true}
	default:
		if request = q.nextReports(); len(request.Reports) == 0 {
			return
		}
	}
	s.isIdle = false
	s.requests <- request
}

func (q *queueServer) heartbeat() *caxtonv1.ServeTasksRequest {
	request := &caxtonv1.ServeTasksRequest{Held: slices.Clone(q.unstarted), Draining: q.isDraining}
	for lease, attempt := range q.attempts {
		if attempt.writtenOn != q.stream {
			request.Held = append(request.Held, lease)
		}
	}
	return request
}

func (q *queueServer) nextReports() *caxtonv1.ServeTasksRequest {
	request, size := &caxtonv1.ServeTasksRequest{}, 0
	pieceBytes := int(q.stream.terms.GetPieceBytes())
	add := func(report *caxtonv1.TaskReport) {
		if report != nil {
			request.Reports, size = append(request.Reports, report), size+proto.Size(report)
		}
	}
	for lease, attempt := range q.due {
		most := proto.Size(attempt.progress) + min(proto.Size(attempt.final), cmp.Or(pieceBytes, math.MaxInt32))
		if count := len(request.Reports); count > 0 && (size+most > requestBytes || count+2 > reportsMax) {
			break
		}
		add(attempt.progress)
		attempt.progress = nil
		if attempt.final != nil {
			next := q.stream.pieces.cut(attempt.final, pieceBytes, attempt.ending != nil)
			add(next)
			if next == nil || next.Kind == caxtonv1.TaskReportKind_TASK_REPORT_KIND_PIECE {
				continue
			}
			attempt.writtenOn = q.stream
		}
		delete(q.due, lease)
	}
	return request
}
