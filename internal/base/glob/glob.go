// Package glob matches Redis's glob patterns.
package glob

import "bytes"

// Match reports whether all of text matches a Redis glob pattern. In the pattern, * matches any sequence of
// bytes, ? matches one byte, [a-c] and [^a-c] match one byte inside or outside a set, and \ escapes the next
// byte. It runs in O(len(pattern) * len(text)) time.
func Match(pattern, text []byte) bool {
	var star, again []byte // The pattern after the last *, and the text to backtrack to. Both are nil before any *.
	for {
		switch {
		case len(pattern) > 0 && pattern[0] == '*':
			pattern = pattern[1:]
			star = pattern
			again = text
			continue
		case len(pattern) == 0 && len(text) == 0:
			return true
		case len(pattern) > 0 && len(text) > 0:
			if rest, ok := matchOne(pattern, text[0]); ok {
				pattern = rest
				text = text[1:]
				continue
			}
		}
		if len(again) == 0 {
			return false
		}
		again = again[1:] // Backtrack, letting the last * match one more byte.
		pattern = star
		text = again
	}
}

// matchOne matches c against the first element of pattern, and returns the rest of the pattern.
func matchOne(pattern []byte, c byte) (rest []byte, ok bool) {
	switch {
	case pattern[0] == '?':
		return pattern[1:], true
	case pattern[0] == '[':
		return matchClass(pattern[1:], c)
	case pattern[0] == '\\' && len(pattern) > 1:
		pattern = pattern[1:]
	}
	return pattern[1:], pattern[0] == c
}

// matchClass matches c against a character class, and returns the rest of the pattern. pattern starts after the
// opening bracket. An unclosed class extends to the end of the pattern.
func matchClass(pattern []byte, c byte) (rest []byte, ok bool) {
	not := len(pattern) > 0 && pattern[0] == '^'
	if not {
		pattern = pattern[1:]
	}
	for len(pattern) > 0 && pattern[0] != ']' {
		low := pattern[0]
		size := 1
		if low == '\\' && len(pattern) > 1 {
			low = pattern[1]
			size = 2
		}
		high := low
		if size == 1 && len(pattern) > 2 && pattern[1] == '-' {
			high = pattern[2]
			size = 3
		}
		inRange := min(low, high) <= c && c <= max(low, high)
		ok = ok || inRange
		pattern = pattern[size:]
	}
	return pattern[min(1, len(pattern)):], ok != not
}

// Prefix returns the literal prefix of a pattern, which every match begins with.
func Prefix(pattern []byte) []byte {
	if end := bytes.IndexAny(pattern, `*?[\`); end >= 0 {
		return pattern[:end]
	}
	return pattern
}
