package testenv

import "os"

// This file selects how many repetitions or how much data a test uses. The usual amount covers every
// behavior that the test checks. With TEST_SCALE=large, as in make soak, tests search longer.

// Scale returns large if TEST_SCALE is "large", and otherwise usual.
func Scale[T any](usual, large T) T {
	if os.Getenv("TEST_SCALE") == "large" {
		return large
	}
	return usual
}
