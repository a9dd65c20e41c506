package format

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/store/claim"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/peer"
)

// Status says how a request has ended. It is sent to origins, and stored in the journal.
type Status byte

// The data of a result is the text of its error, unless a comment says otherwise.
const (
	StatusDone    Status = iota // the answer
	StatusBlocked               // see Request.Notice
	statusRefused
	statusUnblocked
	statusTooLarge
	statusValueTooLarge
	statusFull
	statusPrecondition
	statusConflict
	statusNotFound
	statusUnavailable
	statusBusy
	StatusPart      // a Part
	statusNeedsTime // a number of keys
	statusTimes     // the times of the next result in a reply, in microseconds
	StatusMoved     // a MovedError, and then a notice if the request has blocked before
	statusLarge     // a LargeValuesError
)

// Transient reports whether a request has changed nothing, for a reason that may pass.
func (s Status) Transient() bool { return s == statusUnavailable || s == statusFull || s == statusBusy }

var (
	// ErrTooLarge is returned for a transaction above a limit. It matches kv.ErrTooLarge.
	ErrTooLarge = Classify("the transaction is too large", kv.ErrTooLarge)
	// ErrUnblocked is returned for a blocked request that was stopped before it could proceed.
	ErrUnblocked = errors.New("the request stopped waiting")
	// ErrStopped is the cause of the failures on a node that shuts down.
	ErrStopped = errors.New("the node is shutting down")
	// ErrEvicting refuses a request until a cache has made space. DecodeError recognizes it by its text.
	ErrEvicting = Classify("store full: collections are being evicted", kv.ErrFull)
	// ErrJournalDown is returned for a request that has changed nothing, because a journal that it needs is down.
	ErrJournalDown = ErrNoQuorum.notApplied(string(ErrNoQuorum))
	// ErrSpans moves a request to journal 0, where it stays.
	ErrSpans error = MovedError{Spans: true}

	errNotApplied = peer.NotSent(peer.ErrUnavailable)
)

// JournalFault is why a journal has refused a request, which has changed nothing. An executor sends it as the start
// of an error's text, and DecodeError restores the type. Released nodes use the same texts, so they must not change.
type JournalFault string

// The faults of a journal.
const (
	ErrSegmentWrite JournalFault = "write the transaction journal"
	ErrWriteBack    JournalFault = "write back committed transactions"
	ErrNoQuorum     JournalFault = "the transaction journal has no quorum"
)

func (f JournalFault) Error() string { return string(f) }

// notApplied returns an error with a text that matches the fault, and says that nothing was changed.
func (f JournalFault) notApplied(text string) error {
	return Classify(text, errors.Join(errNotApplied, f))
}

// NeedsTimeError is returned for a request that has too little time left for its keys. It has changed nothing, and
// should be sent again. The number is twice the keys that it needs time for.
type NeedsTimeError int

func (NeedsTimeError) Error() string { return "the transaction needs more time for its keys" }

// Exceeds reports whether the request is larger than the number of keys that its deadline allows for.
func (e NeedsTimeError) Exceeds(keys int) bool { return int(e) > 2*keys }

// MovedError sends a request to another journal. It has changed nothing at this one.
type MovedError struct {
	To claim.Journal
	// Spans makes the request stay at journal 0, like a request on several groups.
	Spans bool
}

func (m MovedError) Error() string { return fmt.Sprintf("the request moves to journal %d", m.To) }

// Moved reads a MovedError.
func (d *Decoder) Moved() MovedError { return MovedError{To: d.Journal(), Spans: d.Bool()} }

type classified struct {
	text  string
	class error
}

func (e *classified) Error() string { return e.text }
func (e *classified) Unwrap() error { return e.class }

// Classify returns an error with its own text that matches class.
func Classify(text string, class error) error { return &classified{text, class} }

// TooLarge returns an error that matches ErrTooLarge, and names the limit.
func TooLarge(format string, args ...any) error {
	return fmt.Errorf("%w: %s; nothing was changed", ErrTooLarge, fmt.Sprintf(format, args...))
}

// NotApplied returns the error for a request that could not run, and has changed nothing.
// It keeps only the text of a JournalFault, whose type DecodeError restores at the origin.
func NotApplied(cause error) error {
	if errors.Is(cause, kv.ErrFull) {
		return kv.ErrFull
	}
	return Classify(cause.Error(), errNotApplied)
}

// IsNotApplied reports whether an error is one of NotApplied.
func IsNotApplied(err error) bool {
	return errors.Is(err, peer.ErrNotSent) || errors.Is(err, kv.ErrFull)
}

// Uncertain returns the error for a request that may have been committed.
func Uncertain(cause error) error { return Classify(cause.Error(), peer.ErrUnavailable) }

// failures maps errors to statuses and back. The first match counts.
var failures = [...]struct {
	status Status
	err    error
}{
	{statusUnavailable, errNotApplied},
	{statusUnblocked, ErrUnblocked},
	{statusTooLarge, ErrTooLarge},
	{statusTooLarge, work.ErrTooLarge},
	{statusBusy, work.ErrBusy},
	{statusValueTooLarge, kv.ErrTooLarge},
	{statusFull, kv.ErrFull},
	{statusPrecondition, kv.ErrPrecondition},
	{statusConflict, kv.ErrConflict},
	{statusNotFound, kv.ErrNotFound},
}

// EncodeError returns the status and the data of the result for an error, which may be nil.
func EncodeError(err error) (Status, []byte) {
	if err == nil {
		return StatusDone, nil
	}
	if keys, ok := errors.AsType[NeedsTimeError](err); ok {
		return statusNeedsTime, binary.AppendUvarint(nil, uint64(keys))
	}
	if large, ok := errors.AsType[LargeValuesError](err); ok {
		return statusLarge, large.encode()
	}
	if moved, ok := errors.AsType[MovedError](err); ok {
		data := Encoder{byte(moved.To)}
		data.Bool(moved.Spans)
		return StatusMoved, data
	}
	for _, f := range failures {
		if errors.Is(err, f.err) {
			return f.status, []byte(err.Error())
		}
	}
	return statusRefused, []byte(err.Error())
}

// DecodeError is the inverse of EncodeError, except for a MovedError.
func DecodeError(s Status, data []byte) error {
	switch s {
	case StatusDone:
		return nil
	case statusNotFound:
		return kv.ErrNotFound
	case statusNeedsTime:
		return NeedsTimeError(Decode(data).Int())
	case statusLarge:
		return Decode(data).largeValues()
	case statusFull:
		if string(data) == ErrEvicting.Error() {
			return ErrEvicting
		}
	case statusUnavailable:
		start, _, _ := strings.Cut(string(data), ":")
		switch fault := JournalFault(start); fault {
		case ErrSegmentWrite, ErrWriteBack, ErrNoQuorum:
			return fault.notApplied(string(data))
		}
	}
	for _, f := range failures {
		if f.status == s {
			return Classify(string(data), f.err)
		}
	}
	return kv.Refusal(data)
}
