package peer

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/thunderdb/thunderdb/internal/vocab/damage"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node/internal/attempt"
)

// code is an error on the wire. The numbers are part of the protocol.
type code byte

const (
	codeOK           code = 0
	codeNotFound     code = 1
	codePrecondition code = 2
	codeConflict     code = 3
	codeFull         code = 4
	codeTooLarge     code = 5
	codeUnavailable  code = 6
	codeStale        code = 7
	codeOverloaded   code = 8
	codeDeadline     code = 9
	codeForeign      code = 10
	codeNoScan       code = 11
	codeNotSent      code = 12
	codeClock        code = 13
	codeBadNeed      code = 14
	codeLater        code = 15
	codeRefused      code = 16
	codeExpired      code = 17
	codeContended    code = 18
	codeReplaced     code = 19 // success, followed by kv.Result.Expired
	codeDamaged      code = 20
	codeNotBrief     code = 21
	codeOther        code = 255
)

// NotSent returns an error that matches both why and ErrNotSent. Use it only if it is certain that no part of
// the request was performed. ErrNotSent is preserved over the wire if why matches ErrUnavailable.
func NotSent(why error) error { return &unsent{why} }

// unsent is the error for a call that was definitely not sent. It wraps both the cause and ErrNotSent.
type unsent struct{ why error }

func (e *unsent) Error() string   { return e.why.Error() + " (" + ErrNotSent.Error() + ")" }
func (e *unsent) Unwrap() []error { return []error{e.why, ErrNotSent} }

// Is makes e match errUnsent if its cause is ErrUnavailable.
func (e *unsent) Is(target error) bool {
	return target == errUnsent && errors.Is(e.why, ErrUnavailable)
}

var errUnsent error = &unsent{why: ErrUnavailable}

// errDamaged is the error that a client sees when a replica reports a damaged partition.
var errDamaged = fmt.Errorf("%w: %w", ErrUnavailable, damage.ErrPartition)

// ErrLate means that an operation's deadline passed before it started, for example because the node was paused.
// Nothing was applied.
var ErrLate = errors.New("the deadline passed before the write started")

// Late returns the error with which a node rejects an operation whose deadline has passed. It matches ErrLate,
// ErrUnavailable and ErrNotSent.
func Late(node string) error {
	return NotSent(fmt.Errorf("%s: %w: %w", node, ErrUnavailable, ErrLate))
}

// codes maps between errors and wire codes. In both directions the first matching row wins, so the order
// matters: an error that matches ErrUnavailable must never arrive as "not found".
var codes = [...]struct {
	code code
	err  error
}{
	{codeNotSent, errUnsent},
	{codeExpired, attempt.ErrExpired},
	{codeContended, attempt.ErrContended},
	{codeDamaged, errDamaged},
	{codeDamaged, damage.ErrPartition},
	{codeUnavailable, ErrUnavailable},
	{codeUnavailable, kv.ErrClosed},      // The peer is shutting down.
	{codeUnavailable, kv.ErrUnavailable}, // The peer's store is unreachable.
	{codeUnavailable, kv.ErrClockCeiling},
	{codeUnavailable, context.Canceled}, // The peer canceled the work; the remote caller did not.
	{codeForeign, ErrForeign},
	{codeOverloaded, ErrOverloaded},
	{codeStale, ErrStale},
	{codeClock, ErrClock},
	{codeDeadline, context.DeadlineExceeded},
	{codeFull, kv.ErrFull},
	{codeTooLarge, kv.ErrTooLarge},
	{codeNoScan, kv.ErrNoScan},
	{codeNotBrief, ErrNotBrief},
	{codeBadNeed, kv.ErrBadNeed},
	{codeLater, ErrLater},
	{codeConflict, kv.ErrConflict},
	{codePrecondition, kv.ErrPrecondition},
	{codeRefused, kv.ErrRefused},
	{codeNotFound, kv.ErrNotFound},
}

// maxText is the maximum length in bytes of an error message on the wire.
const maxText = 512

// remoteError is an error received from a peer, with the peer's message.
type remoteError struct {
	text string
	is   error // sentinel error for the wire code, or nil if it has none
}

func (e *remoteError) Error() string { return e.text }
func (e *remoteError) Unwrap() error { return e.is }

// codeOf returns the wire code and message for err. The message is empty if it equals that of the code's
// sentinel error. It is always empty for "not found", which is a frequent and normal result.
func codeOf(err error) (code, string) {
	if err == nil {
		return codeOK, ""
	}
	if err == kv.ErrNotFound { //nolint:errorlint // the fast path; wrapped ones are found below
		return codeNotFound, ""
	}
	for _, row := range codes {
		if !errors.Is(err, row.err) {
			continue
		}
		if row.code == codeNotFound {
			return row.code, ""
		}
		text := err.Error()
		if first := sentinel(row.code); text == first.Error() {
			text = ""
		}
		return row.code, clip(text)
	}
	return codeOther, clip(err.Error())
}

// errorOf reconstructs an error from its wire code and message. The result matches the code's sentinel error,
// if there is one.
func errorOf(c code, text string) error {
	if c == codeOK {
		return nil
	}
	is := sentinel(c)
	if text == "" && is != nil {
		return is
	}
	if text == "" {
		text = "unknown error, code " + strconv.Itoa(int(c))
	}
	if c == codeRefused {
		return kv.Refusal(text)
	}
	return &remoteError{text: text, is: is}
}

// sentinel returns the error that c stands for, or nil.
func sentinel(c code) error {
	for _, row := range codes {
		if row.code == c {
			return row.err
		}
	}
	return nil
}

// clip truncates text to at most maxText bytes, at a UTF-8 character boundary.
func clip(text string) string {
	if len(text) <= maxText {
		return text
	}
	end := maxText
	for end > 0 && !utf8.RuneStart(text[end]) {
		end--
	}
	return strings.Clone(text[:end])
}
