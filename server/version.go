package server

import "runtime/debug"

// module is the path of this module.
const module = "github.com/thunderdb/thunderdb"

// Version returns the ThunderDB module version from the program's build information. It falls
// back to the commit hash, and then to "devel".
func Version() string {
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
