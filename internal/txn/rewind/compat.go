package rewind

import (
	"strings"

	"github.com/thunderdb/thunderdb/internal/txn/format"
)

// An executor of release 0.13.0 cannot save keys, and a listing beside its commits would never end if it insisted. So its
// transactions can show in part, as in all listings of that release.

// isFromOutdated reports whether an error is how 0.13.0 refuses a format.RewindMessage. It has no error code for that.
func isFromOutdated(err error) bool {
	return strings.Contains(err.Error(), format.ErrMalformed.Error())
}
