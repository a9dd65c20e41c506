package lock

import (
	"context"
	"crypto/tls"
	"errors"
	"math/rand/v2"
	"net/http"
	"slices"
	"time"

	"github.com/thunderdb/thunderdb/client"
	"github.com/thunderdb/thunderdb/internal/base/sleep"
	"github.com/thunderdb/thunderdb/internal/base/timelimit"
)

// A client does not repeat a write that a frozen node has accepted, so a lock limits each attempt itself. The client
// then avoids that node. Each timeout makes the next limit half as long again, in case the cluster is only slow.
const (
	firstLimit = time.Second
	maxLimit   = 10 * time.Second
)

// fewAttempts bounds the calls that do not wait. They outlast the failover of an executor.
const fewAttempts = 6

var retryBackoff = sleep.Backoff{First: 100 * time.Millisecond, Max: time.Second}

// attempts is a series of attempts at one step, such as a renewal. The zero value has made none.
type attempts struct {
	failures int
	timeouts int
	cause    error // the latest failure, unless an earlier one has a node's reason and it has none
}

// run makes one attempt.
func (a *attempts) run(ctx context.Context, db Client, t client.Txn) (*client.TxnResult, error) {
	began := time.Now()
	limited, cancel := context.WithTimeout(ctx, timelimit.Of(a.limit()))
	defer cancel()
	result, err := db.Txn(limited, t)
	if err == nil {
		return result, nil
	}
	a.failures++
	ranOutOfTime := time.Since(began) >= a.limit()*3/4 // A node gives up shortly before the limit, with any error.
	if ranOutOfTime {
		a.timeouts++
	}
	wasInterrupted := ctx.Err() != nil
	hidesReason := hasReason(a.cause) && !hasReason(err)
	if a.cause == nil || (!wasInterrupted && !hidesReason) {
		a.cause = err
	}
	return nil, err
}

func (a *attempts) limit() time.Duration {
	limit := firstLimit
	for range a.timeouts {
		limit = min(limit+limit/2, maxLimit)
	}
	return limit
}

// pause waits before the next attempt, and returns false if ctx ends first.
func (a *attempts) pause(ctx context.Context) bool {
	return sleep.For(ctx, jittered(retryBackoff.Delay(a.failures-1)))
}

// jittered returns a random time between half of d and d.
func jittered(d time.Duration) time.Duration { return d/2 + rand.N(d/2) }

// codeOf returns the code of a node's error. It works for the embedded client too, which returns no Problem.
func codeOf(err error) (code client.Code, found bool) {
	codes := client.Codes()
	at := slices.IndexFunc(codes, func(c client.Code) bool { return errors.Is(err, c.Err) })
	if at < 0 {
		return client.Code{}, false
	}
	return codes[at], true
}

// hasReason reports whether a node has said why a request failed.
func hasReason(err error) bool {
	code, found := codeOf(err)
	return found && code.Status != http.StatusGatewayTimeout
}

// isFinal reports whether waiting cannot cure an error.
func isFinal(err error) bool {
	if code, found := codeOf(err); found {
		return !code.Retryable && code.Status != http.StatusInternalServerError
	}
	if problem, isResponse := errors.AsType[*client.Problem](err); isResponse {
		return problem.Status < http.StatusInternalServerError
	}
	_, isUntrusted := errors.AsType[*tls.CertificateVerificationError](err)
	return isUntrusted || errors.Is(err, http.ErrSchemeMismatch) || errors.Is(err, errBadResults)
}
