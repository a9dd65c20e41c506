// Package page puts what was measured into a page of the documentation.
package page

import (
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/prometheus/procfs"
)

// What a run replaces stands between these lines.
const (
	begins = "<!-- a run writes from here -->\n"
	ends   = "<!-- to here -->\n"
)

// Update replaces the figures of the Markdown file at path by text, and says above them when and
// where they were measured. It is an error if the file does not mark their place.
func Update(path, text string) error {
	old, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	before, rest, _ := strings.Cut(string(old), begins)
	_, after, found := strings.Cut(rest, ends)
	if !found {
		return fmt.Errorf("%s: want the lines %q and %q", path, begins, ends)
	}
	text = fmt.Sprintf("\nMeasured on %s: %d cores of %s, Linux, %s.\n\n%s\n",
		time.Now().Format(time.DateOnly), runtime.NumCPU(), processorName(), runtime.Version(), text)
	return os.WriteFile(path, []byte(before+begins+text+ends+after), 0o644)
}

// processorName returns the model, or the architecture if the kernel does not tell that.
func processorName() string {
	if fs, err := procfs.NewDefaultFS(); err == nil {
		if all, err := fs.CPUInfo(); err == nil && len(all) > 0 && all[0].ModelName != "" {
			return all[0].ModelName
		}
	}
	return runtime.GOARCH
}
