package backupproto

import "context"

// RestoreHeader holds a [Restore] in a request to POST /v1/bulk whose records come from a backup.
const RestoreHeader = "ThunderDB-Restore"

// Restore says how a backup relates to the keys that the cluster has.
type Restore string

const (
	// RestoreBeside means that the cluster may have keys.
	RestoreBeside Restore = "beside"
	// RestoreInstead means that the cluster has had initial data, but was found to have no keys left.
	RestoreInstead Restore = "instead"
)

// Exchange passes the headers through the client in both directions.
type Exchange struct {
	// Request is not sent if it has no action.
	Request ReceiptRequest
	// From is nil unless the export continues an interrupted one.
	From *ResumePoint
	// Restore is not sent if it is empty.
	Restore Restore

	// The client sets these before it delivers any record.
	Ticket    string
	Resumable bool
}

type contextKey struct{}

// With returns a context for one export or import.
func With(ctx context.Context, x *Exchange) context.Context {
	return context.WithValue(ctx, contextKey{}, x)
}

// Of returns the Exchange of a context, or a new one.
func Of(ctx context.Context) *Exchange {
	if x, ok := ctx.Value(contextKey{}).(*Exchange); ok {
		return x
	}
	return &Exchange{}
}
