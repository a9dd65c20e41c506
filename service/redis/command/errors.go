package command

import (
	"errors"
	"fmt"
	"strings"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/limits/work"
	"github.com/thunderdb/thunderdb/internal/network/resp"
	"github.com/thunderdb/thunderdb/kv"
	"github.com/thunderdb/thunderdb/node"
	"github.com/thunderdb/thunderdb/service/errclass"
	"github.com/thunderdb/thunderdb/txn"
)

// Errors with Redis's exact text, which clients compare.
const (
	ErrSyntax  = resp.Error("ERR syntax error")
	ErrLoading = resp.Error("LOADING Redis is loading the dataset in memory")

	errNotInteger = resp.Error("ERR value is not an integer or out of range")
	errNotFloat   = resp.Error("ERR value is not a valid float")
	errOverflow   = resp.Error("ERR increment or decrement would overflow")
	errSameObject = resp.Error("ERR source and destination objects are the same")
	errNoSuchKey  = resp.Error("ERR no such key")
	errFull       = resp.Error("OOM command not allowed when used memory > 'maxmemory'.")
)

// ErrChannelLength is the reply for a channel or pattern that is longer than a key may be.
const ErrChannelLength = resp.Error("ERR the channel is longer than 1024 bytes")

// memoryError is an error reply that keeps its cause.
type memoryError struct {
	reply resp.Error
	cause error
}

func (e memoryError) Error() string   { return string(e.reply) }
func (e memoryError) Unwrap() []error { return []error{e.reply, e.cause} }

// ArityError returns the error for a wrong number of arguments.
func ArityError(name string) error {
	return resp.Error("ERR wrong number of arguments for '" + name + "' command")
}

// Retryable reports whether clients resend a command after this error reply without telling the
// application. Such an error must only be used if nothing was changed.
func Retryable(err error) bool {
	code := resp.Error(err.Error()).Code()
	return code == "LOADING" || code == "CLUSTERDOWN" || code == "TRYAGAIN"
}

// Rejection returns the error reply for a node error after which nothing was changed. It returns
// nil if the error only says that a key is missing.
func Rejection(err error) error {
	if own, ok := errors.AsType[resp.Error](err); ok {
		return own
	}
	if refusal, ok := errors.AsType[kv.Refusal](err); ok {
		return resp.Error(refusal)
	}
	switch code, _ := errclass.Of(err, false); {
	case errors.Is(err, work.ErrBusy):
		return memoryError{resp.Error("OOM " + err.Error()), err}
	case errors.Is(err, work.ErrTooLarge):
		return memoryError{resp.Error("ERR " + err.Error()), err}
	case errors.Is(err, txn.ErrTooLarge):
		return resp.Error("ERR " + err.Error())
	case errors.Is(code.Err, client.ErrNotFound):
		return nil
	case errors.Is(err, node.ErrNotReady):
		return ErrLoading
	case errors.Is(code.Err, client.ErrUnavailable), errors.Is(code.Err, client.ErrTimeout):
		return resp.Error("CLUSTERDOWN " + err.Error())
	case errors.Is(code.Err, client.ErrConflict), errors.Is(code.Err, client.ErrOverloaded):
		return resp.Error("TRYAGAIN " + err.Error())
	case errors.Is(code.Err, client.ErrForbidden):
		return resp.Error("NOPERM " + err.Error())
	case errors.Is(code.Err, client.ErrTooLarge):
		return fmt.Errorf("%w: %w", resp.ErrTooLarge, err)
	case errors.Is(code.Err, client.ErrFull):
		return errFull
	}
	return resp.Error("ERR " + err.Error())
}

// MayHaveWritten reports whether op is a write that succeeded or has an unknown outcome.
func MayHaveWritten(op *kv.Op, reply *node.Reply) bool {
	if !op.Verb.IsWrite() || reply.Err == nil {
		return op.Verb.IsWrite()
	}
	if _, local := errors.AsType[resp.Error](reply.Err); local { // never reached the node
		return false
	}
	_, unknown := errclass.Of(reply.Err, reply.Receipt.Answered > 0)
	return unknown
}

// MayHaveCommitted is MayHaveWritten for the error of a transaction.
func MayHaveCommitted(err error) bool {
	return !errors.Is(err, txn.ErrUnblocked) && MayHaveWritten(&kv.Op{Verb: kv.Update}, &node.Reply{Result: kv.Result{Err: err}})
}

// WriteFailure returns the error reply for the error of a transaction or another write.
func WriteFailure(err error) error {
	return Failure([]kv.Op{{Verb: kv.Update}}, []node.Reply{{Result: kv.Result{Err: err}}})
}

// Failure returns the error reply for a command's operations, or nil if all succeeded.
func Failure(ops []kv.Op, replies []node.Reply) (err error) {
	wrote := false
	for i := range replies {
		switch r := &replies[i]; {
		case r.Err == nil:
			wrote = wrote || ops[i].Verb.IsWrite()
		case r.Err == kv.ErrNotFound: //nolint:errorlint // fast path; Rejection handles wrapped ones
		case MayHaveWritten(&ops[i], r):
			// Not NOREPLICAS: in Redis that means "not executed", so clients retry it.
			return uncertain("the write may or may not have been applied", r.Err.Error())
		case err == nil:
			err = Rejection(r.Err)
		}
	}
	switch {
	case !wrote || err == nil:
		return err
	case ops[0].Verb == kv.Delete, ops[0].Verb == kv.Put: // Any other error would suggest that no key has changed.
		return partlyApplied(err)
	}
	return Partial(err)
}

// Partial returns the reply for a command that failed with err after changing some of its keys. The
// result is never retryable, and is nil if err is.
func Partial(err error) error {
	if err == nil || !Retryable(err) {
		return err
	}
	return partlyApplied(err)
}

func partlyApplied(err error) error {
	_, cause, _ := strings.Cut(err.Error(), " ")
	return uncertain("the command may have changed only some of its keys", cause)
}

// uncertain makes every reply with the code UNCERTAIN.
func uncertain(what, cause string) error {
	return resp.Error("UNCERTAIN " + what + ": " + errclass.UnknownOutcome(cause))
}
