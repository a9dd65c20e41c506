package backupproto

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// This file lets a backup continue a full export that was interrupted. The continuation has a snapshot of
// its own, so the parts are consistent only together with a later incremental export since the start of the first.

// ResumeHeader holds a [ResumePoint] in a request. In a response, it is "true" if the export can be continued. A node that omits
// it has ignored the point, and exports all partitions.
const ResumeHeader = "ThunderDB-Resume"

// ResumePoint is where an export continues.
type ResumePoint struct {
	Partition int
	// Began is the start of the first part. The cluster keeps the tombstones since then.
	Began time.Time
}

// String returns the value of [ResumeHeader].
func (p ResumePoint) String() string {
	return strconv.Itoa(p.Partition) + " " + p.Began.UTC().Format(time.RFC3339Nano)
}

// ParseResumePoint is the inverse of [ResumePoint.String].
func ParseResumePoint(text string) (ResumePoint, error) {
	first, second, _ := strings.Cut(text, " ")
	partition, partitionErr := strconv.Atoi(first)
	began, beganErr := time.Parse(time.RFC3339, second)
	if partitionErr != nil || beganErr != nil || partition < 0 {
		return ResumePoint{}, fmt.Errorf("%s %q: want a partition, a space and an RFC 3339 timestamp", ResumeHeader, text)
	}
	return ResumePoint{Partition: partition, Began: began}, nil
}
