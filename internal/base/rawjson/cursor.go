package rawjson

import "iter"

// Cursor reads valid JSON in one pass. Nested calls of [Fields] and [Elements] scan a value once for each level.
type Cursor struct{ rest []byte }

// NewCursor returns a cursor before a document's value.
func NewCursor(doc []byte) Cursor { return Cursor{trimSeparators(doc)} }

// Len returns the number of unread bytes.
func (c *Cursor) Len() int { return len(c.rest) }

// AtObject reports whether the next value is an object.
func (c *Cursor) AtObject() bool { return c.isAt('{') }

// AtArray reports whether the next value is an array.
func (c *Cursor) AtArray() bool { return c.isAt('[') }

// Value reads the next value, and returns its JSON.
func (c *Cursor) Value() []byte {
	value, rest := cutValue(c.rest)
	c.rest = trimSeparators(rest)
	return value
}

// Names reads the next value, which must be an object, and iterates over its decoded names. The caller must read each
// name's value, or stop using the cursor.
func (c *Cursor) Names() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		c.skipBracket()
		for !c.isAt('}') {
			name := c.Value()
			if !yield(Unquote(name)) {
				return
			}
		}
		c.skipBracket()
	}
}

// Indexes reads the next value, which must be an array, and iterates over its indexes. The caller must read each
// element, or stop using the cursor.
func (c *Cursor) Indexes() iter.Seq[int] {
	return func(yield func(int) bool) {
		c.skipBracket()
		for i := 0; !c.isAt(']'); i++ {
			if !yield(i) {
				return
			}
		}
		c.skipBracket()
	}
}

func (c *Cursor) isAt(bracket byte) bool { return c.rest[0] == bracket }

func (c *Cursor) skipBracket() { c.rest = trimSeparators(c.rest[1:]) }
