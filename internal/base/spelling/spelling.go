// Package spelling recognizes typos in the names that users type, such as commands, flags and parameters.
package spelling

// IsTypo reports whether given is name with one letter added, dropped, replaced or swapped with the
// next. Short names allow fewer edits, because they would turn into unrelated ones: r into t, db into cb.
func IsTypo(given, name string) bool {
	if len(name) == 1 || given == name {
		return false
	}
	same := 0
	for same < min(len(given), len(name)) && given[same] == name[same] {
		same++
	}
	g := given[same:]
	n := name[same:]
	added := g != "" && g[1:] == n
	swapped := len(g) > 1 && len(n) > 1 && g[0] == n[1] && g[1] == n[0] && g[2:] == n[2:]
	dropped := n != "" && g == n[1:]
	replaced := g != "" && n != "" && g[1:] == n[1:]
	if len(name) <= 2 {
		return added || swapped
	}
	return added || swapped || dropped || replaced
}
