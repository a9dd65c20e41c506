package pebblekv

import (
	"crypto/rand"
	"regexp"

	"github.com/cockroachdb/pebble/v2"
)

// lineage identifies an unbroken series of openings by code that maintains the derived records.
//
// Whatever opens a database for writing first replaces its OPTIONS file, atomically and durably. This code copies the
// lineage from the old file to the new one, and starts a new lineage if there was none. Earlier releases and other
// programs drop it. The derived records are valid only if they name the current lineage.
type lineage string

// lineagePrefix includes the format of the derived records. Changing it makes releases discard each other's.
const lineagePrefix = "delete-thunderdb-derived-2-"

var (
	lineageKey  = []byte{prefixDerived}
	lineageLine = regexp.MustCompile(`(?m)^ *cleaner=(` + lineagePrefix + `\w+)$`)
)

func newLineage() lineage { return lineage(lineagePrefix + rand.Text()) }

// lineageIn returns the lineage in the text of an OPTIONS file, or "".
func lineageIn(options string) lineage {
	if match := lineageLine.FindStringSubmatch(options); match != nil {
		return lineage(match[1])
	}
	return ""
}

// lineageCleaner is Pebble's default cleaner under another name. Pebble writes that name to OPTIONS, and ignores it
// when it opens a database.
type lineageCleaner struct {
	pebble.DeleteCleaner
	lineage lineage
}

func (c lineageCleaner) String() string { return string(c.lineage) }
