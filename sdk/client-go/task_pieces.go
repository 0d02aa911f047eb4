package client

import (
	"bytes"

	"caxton/client/caxtonv1"
)

// pieces joins the pieces of inputs, and cuts results into pieces. Each stream of ServeTasks has its own.
type pieces struct {
	// received has the pieces of an input, and lease names its attempt.
	received [][]byte
	lease    string
	// writing is the result of which writtenBytes are written.
	writing      *caxtonv1.TaskReport
	writtenBytes int
}

// join returns the task that an item completes, or nil.
func (p *pieces) join(item *caxtonv1.Task) *caxtonv1.Task {
	if item.Lease != p.lease {
		p.received, p.lease = nil, item.Lease
	}
	p.received = append(p.received, item.Content)
	if item.IsPiece {
		return nil
	}
	if len(p.received) > 1 {
		item.Content = bytes.Join(p.received, nil)
	}
	p.received = nil
	return item
}

// cut returns the next report that the caller must write for a final one, or nil while another result is being written.
// isEnded says that a node has ended the lease, so that no node would accept the result.
func (p *pieces) cut(final *caxtonv1.TaskReport, pieceBytes int, isEnded bool) *caxtonv1.TaskReport {
	if pieceBytes == 0 || len(final.Content) <= pieceBytes {
		return final
	}
	if p.writing != nil && p.writing != final {
		return nil
	}
	if isEnded {
		p.writing, p.writtenBytes = nil, 0
		return &caxtonv1.TaskReport{Lease: final.Lease, Kind: caxtonv1.TaskReportKind_TASK_REPORT_KIND_INTERRUPTED}
	}
	rest := final.Content[p.writtenBytes:]
	if len(rest) <= pieceBytes {
		p.writing, p.writtenBytes = nil, 0
		return &caxtonv1.TaskReport{Lease: final.Lease, Kind: final.Kind, ContentType: final.ContentType, Content: rest}
	}
	p.writing, p.writtenBytes = final, p.writtenBytes+pieceBytes
	return &caxtonv1.TaskReport{Lease: final.Lease, Kind: caxtonv1.TaskReportKind_TASK_REPORT_KIND_PIECE, Content: rest[:pieceBytes]}
}
