package server

import "runtime/debug"

// module is the path of this module.
const module = "github.com/thunderdb/thunderdb"

// linkedVersion is set with the linker's -X flag by builds that have no git history, such as the image's.
var linkedVersion string

// Version returns the version that was set at link time, or else the ThunderDB module version from
// the program's build information. It falls back to the commit hash, and then to "devel".
func Version() string {
	if linkedVersion != "" {
		return linkedVersion
	}
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return "devel"
	}
	for _, dep := range info.Deps {
		if dep.Path == module { // another program has a node in it
			return dep.Version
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
	return "devel"
}
