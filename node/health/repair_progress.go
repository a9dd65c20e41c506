package health

import (
	"fmt"

	"github.com/thunderdb/thunderdb/internal/base/progress"
)

// repairProgress returns a text such as " (40%, about 3 minutes left)" for the repairs of some nodes, which all have
// to finish. It returns "" unless each node reports its progress.
func (v *View) repairProgress(names ...string) string {
	slowest := progress.Estimate{Share: 1}
	predictable := true
	for _, name := range names {
		own := v.Stats[name].Repair
		if own.Share == 0 {
			return ""
		}
		slowest.Share = min(slowest.Share, own.Share)
		slowest.Left = max(slowest.Left, own.Left)
		predictable = predictable && own.Left > 0
	}
	if !predictable {
		slowest.Left = 0
	}
	return fmt.Sprintf(" (%v)", slowest)
}
