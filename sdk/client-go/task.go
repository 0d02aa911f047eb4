package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"time"
	"unicode/utf8"

	"caxton/client/caxtonv1"
)

const (
	progressBytesMax   = 16 * 1024
	errorCharactersMax = 2000
	// nestedErrorsMax bounds the search of an error, because errors can contain each other.
	nestedErrorsMax = 100_000
)

// Task is the input of a task, and the facts of this attempt.
type Task struct {
	Content
	ContentType string
	// IdempotencyKey is the same in all attempts. Store it with the task's effect, so that a retry can detect that the
	// work is done.
	IdempotencyKey string
	// Attempt is 1 for the first attempt.
	Attempt int
	// Sender is the address of the actor that waits for the result.
	Sender string
	// Timeout is the time from the start after which the node ends the attempt, or 0 without a limit.
	Timeout time.Duration
	// Traceparent is the W3C trace context. It is empty if the task is not traced.
	Traceparent string
	// LastProgress is the newest progress of earlier attempts, or nil.
	LastProgress Content

	report func(*caxtonv1.TaskReport)
}

// Progress reports progress of at most 16 KiB to the agent and to later attempts. A quick succession is thinned out.
// Any goroutine may call it. A string must be valid UTF-8.
func (t *Task) Progress(content any) error {
	encoded, contentType, err := encode(content)
	if err != nil {
		return err
	}
	if len(encoded) > progressBytesMax {
		return fmt.Errorf("progress can have %d bytes, not %d", progressBytesMax, len(encoded))
	}
	// The agent would get it as bytes.
	if text, ok := content.(string); ok && !utf8.ValidString(text) {
		return fmt.Errorf("the progress is not valid UTF-8 (%w): use []byte", Code("INVALID_CONTENT"))
	}
	// A test of a handler may have made the task.
	if t.report != nil {
		kind := caxtonv1.TaskReportKind_TASK_REPORT_KIND_PROGRESS
		t.report(&caxtonv1.TaskReport{Kind: kind, ContentType: contentType, Content: bytes.Clone(encoded)})
	}
	return nil
}

// TaskHandler returns the result of a task, which is encoded like the content of a message. An error or a panic fails
// the attempt. The context ends when the task is cancelled, when its time is over, when its lease can't be renewed, or
// at a stop that aborts. The text of [context.Cause] says which. After that, any result or error counts as an
// interruption, because the work may be half done.
type TaskHandler func(ctx context.Context, task *Task) (any, error)

// Reject wraps the error of a handler, so that its task fails without a retry. The agent gets TASK_REJECTED with the
// error's text, unless the handler's context has ended.
func Reject(err error) error {
	return &taskError{err, caxtonv1.TaskReportKind_TASK_REPORT_KIND_REJECTED}
}

// Interrupted wraps the error of a handler whose work was cut off, and so may have taken effect.
func Interrupted(err error) error {
	return &taskError{err, caxtonv1.TaskReportKind_TASK_REPORT_KIND_INTERRUPTED}
}

type taskError struct {
	cause error
	kind  caxtonv1.TaskReportKind
}

func (e *taskError) Error() string { return fmt.Sprint(e.cause) }
func (e *taskError) Unwrap() error { return e.cause }

func taskOf(offered *caxtonv1.Task, report func(*caxtonv1.TaskReport)) *Task {
	task := &Task{
		Content:        offered.Content,
		ContentType:    offered.ContentType,
		IdempotencyKey: offered.IdempotencyKey,
		Attempt:        int(offered.Attempt),
		Sender:         offered.Sender,
		Timeout:        time.Duration(offered.TimeoutMs) * time.Millisecond,
		Traceparent:    offered.Traceparent,
		report:         report,
	}
	if offered.ProgressContentType != "" {
		task.LastProgress = append(Content{}, offered.Progress...)
	}
	return task
}

// run calls the handler, and makes one final report however the handler ends.
func (t *Task) run(ctx context.Context, handler TaskHandler, resultBytesMax int, logger *slog.Logger) {
	report, hasRun := t.report, false
	succeeded := &caxtonv1.TaskReport{Kind: caxtonv1.TaskReportKind_TASK_REPORT_KIND_SUCCEEDED}
	err := errors.New("the handler has called runtime.Goexit")
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("panic: %v", value)
			// The agent gets only the text, without the stack.
			logger.Error("recovered from a panic of a task's handler", "panic", value, "stack", string(debug.Stack()))
		}
		switch {
		case err == nil:
			report(succeeded)
		case hasRun:
			// A retry would repeat the work, and fail in the same way.
			report(failureOf(Reject(fmt.Errorf("it has run, but its result is refused: %w", err))))
		case ctx.Err() != nil:
			report(failureOf(Interrupted(err)))
		default:
			report(failureOf(err))
		}
	}()
	var result any
	if result, err = handler(ctx, t); err != nil {
		return
	}
	if reason := context.Cause(ctx); reason != nil {
		err = fmt.Errorf("the handler returned after its abort: %w", reason)
		return
	}
	hasRun = true
	if result == nil {
		result = ""
	}
	succeeded.Content, succeeded.ContentType, err = encode(result)
	// The report is written later, and the handler may use its buffer again.
	succeeded.Content = bytes.Clone(succeeded.Content)
	if size := len(succeeded.Content); size > resultBytesMax {
		err = fmt.Errorf("the content has %d bytes; limits.messageBytesMax is %d", size, resultBytesMax)
	}
}

func failureOf(err error) *caxtonv1.TaskReport {
	// The conversion replaces bytes that are not UTF-8, which protobuf would refuse.
	text := []rune(fmt.Sprint(err))
	return &caxtonv1.TaskReport{Kind: kindOf(err), Error: string(text[:min(len(text), errorCharactersMax)])}
}

// kindOf searches all nested errors. [errors.As] would stop at the first match, and loop forever in a cycle.
func kindOf(err error) caxtonv1.TaskReportKind {
	kind := caxtonv1.TaskReportKind_TASK_REPORT_KIND_FAILED
	found := []error{err}
	for i := 0; i < len(found); i++ {
		if marked, ok := found[i].(*taskError); ok {
			// An interruption wins, because the other kinds deny that the work may have taken effect.
			if kind = marked.kind; kind == caxtonv1.TaskReportKind_TASK_REPORT_KIND_INTERRUPTED {
				break
			}
		}
		if len(found) < nestedErrorsMax {
			found = append(found, partsOf(found[i])...)
		}
	}
	return kind
}

func partsOf(err error) (parts []error) {
	// Some lists of errors show their members only through As.
	var marked *taskError
	if list, ok := err.(interface{ As(any) bool }); ok && list.As(&marked) && marked != nil {
		parts = append(parts, marked)
	}
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		return append(parts, err.Unwrap())
	case interface{ Unwrap() []error }:
		return append(parts, err.Unwrap()...)
	}
	return parts
}
