package client

import "sync"

// importProgress merges the results of an import's requests with the records that the client
// rejected itself. It is safe for concurrent use.
type importProgress struct {
	mu      sync.Mutex // guards all fields, and is held while report runs
	report  func(BulkLine)
	settled BulkLine // counts outside the request in flight
}

func addCounts(line, counts BulkLine) BulkLine {
	line.Read += counts.Read
	line.Stored += counts.Stored
	line.Failed += counts.Failed
	line.Existing += counts.Existing
	return line
}

// relay reports a line of the request in flight, with counts for the whole import.
func (p *importProgress) relay(line BulkLine) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if line.Error == "" {
		line = addCounts(line, p.settled)
	}
	if p.report != nil {
		p.report(line)
	}
}

// add counts the records of a finished request.
func (p *importProgress) add(counts BulkLine) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settled = addCounts(p.settled, counts)
}

// reject counts and reports a record that failed outside a bulk request.
func (p *importProgress) reject(line int64, err error) {
	p.add(BulkLine{Read: 1, Failed: 1})
	p.relay(BulkLine{Line: line, Error: err.Error()})
}

// noteHeader names a skipped row in the totals.
func (p *importProgress) noteHeader(header string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.settled.SkippedHeader = header
}

// finish stops reporting and returns the totals.
func (p *importProgress) finish() BulkLine {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.report = nil
	return p.settled
}
