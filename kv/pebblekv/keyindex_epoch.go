package pebblekv

import (
	"fmt"
	"math"
	"math/rand/v2"
	"regexp"
	"strconv"
)

// epoch is a random ID that stays the same as long as the database is opened only by releases that maintain the heads in
// the key index. Each head is stored with it. It is never 0.
//
// Release 0.13.0 maintains all other derived records. It ignores the values in the key index, and overwrites entries
// without updating them. Like the [lineage], the epoch is copied from one OPTIONS file to the next, but in a comment, which
// that release drops. Its heads then count as blank, and nothing has to be rebuilt in either direction.
type epoch uint32

const (
	epochSize = 4
	// epochComment includes the format version of the heads.
	epochComment = "# thunderdb-heads-1-"
)

var epochLine = regexp.MustCompile(`(?m)^ *` + epochComment + `([0-9a-f]{8})$`)

func newEpoch() epoch { return 1 + epoch(rand.Uint32N(math.MaxUint32)) }

// comment returns the epoch's line in an OPTIONS file.
func (e epoch) comment() string { return fmt.Sprintf("%s%08x", epochComment, uint32(e)) }

// epochIn returns the epoch in the text of an OPTIONS file, or 0.
func epochIn(options string) epoch {
	match := epochLine.FindStringSubmatch(options)
	if match == nil {
		return 0
	}
	id, _ := strconv.ParseUint(match[1], 16, 32) // The pattern matches only valid numbers.
	return epoch(id)
}
