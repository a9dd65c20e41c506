package server

import (
	"cmp"
	"runtime/debug"

	"github.com/thunderdb/thunderdb/internal/vocab/feature"
)

// module is the path of this module.
const module = "github.com/thunderdb/thunderdb"

// linkedVersion is set with the linker's -X flag by builds that have no git history, such as the image's.
var linkedVersion string

// Version returns ThunderDB's version number. Between releases it is that of the next one, followed by the commit
// if that is known, as in 0.16.0-dev+0123456789ab. A build of a tag returns the tag.
func Version() string { return feature.ReleaseOfBuild(buildID()) }

// buildID returns the version that was set at link time, or else the ThunderDB module version from
// the program's build information. It falls back to the commit hash, and then to "".
func buildID() string {
	if linkedVersion != "" {
		return linkedVersion
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return ""
	}
	for _, dep := range info.Deps {
		if dep.Path == module { // ThunderDB is embedded in another program.
			return cmp.Or(dep.Replace, dep).Version
		}
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	for _, s := range info.Settings {
		if s.Key == "vcs.revision" {
			return s.Value[:min(len(s.Value), 12)]
		}
	}
	return ""
}
