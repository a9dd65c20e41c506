// Package exportresume lets a backup continue a full export that was interrupted. The continuation has a snapshot of
// its own, so the parts are consistent only together with a later incremental export since the start of the first.
package exportresume

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Header holds a [Point] in a request. In a response, it is "true" if the export can be continued. A node that omits
// it has ignored the point, and exports all partitions.
const Header = "ThunderDB-Resume"

// Point is where an export continues.
type Point struct {
	Partition int
	// Began is the start of the first part. The cluster keeps the tombstones since then.
	Began time.Time
}

// String returns the value of [Header].
func (p Point) String() string {
	return strconv.Itoa(p.Partition) + " " + p.Began.UTC().Format(time.RFC3339Nano)
}

// Parse is the inverse of [Point.String].
func Parse(text string) (Point, error) {
	first, second, _ := strings.Cut(text, " ")
	partition, partitionErr := strconv.Atoi(first)
	began, beganErr := time.Parse(time.RFC3339, second)
	if partitionErr != nil || beganErr != nil || partition < 0 {
		return Point{}, fmt.Errorf("%s %q: want a partition, a space and an RFC 3339 timestamp", Header, text)
	}
	return Point{Partition: partition, Began: began}, nil
}

// Exchange passes [Header] through the client in both directions.
type Exchange struct {
	// From is nil for the first part.
	From *Point
	// Supported is set by the client before it delivers any record.
	Supported bool
}

type contextKey struct{}

// With returns a context for one export.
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
