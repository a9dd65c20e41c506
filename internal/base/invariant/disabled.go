//go:build !assertions

package invariant

// Enabled reports whether this build checks invariants.
const Enabled = false
