package format

import (
	"slices"

	"github.com/thunderdb/thunderdb/kv"
)

// CopyLimit asks an executor to return a LargeValuesError instead of running a request, if some of its keys have large
// values. An executor may ignore it.
type CopyLimit struct {
	Keys []LimitedKey
	// Bytes is how much their large values may have together.
	Bytes int
}

// LimitedKey is a stored key, with the number of bytes that a request writes to it.
type LimitedKey struct {
	Name    string
	Written int
}

// LargeValuesError has the indexes of the keys of a CopyLimit that have large values, or probably have. The request
// has changed nothing. The error matches kv.ErrRefused.
type LargeValuesError []int

func (LargeValuesError) Error() string { return "the transaction would copy large values" }
func (LargeValuesError) Unwrap() error { return kv.ErrRefused }

func (err LargeValuesError) encode() []byte {
	var e Encoder
	e.Int(len(err))
	for _, i := range err {
		e.Int(i)
	}
	return e
}

func (d *Decoder) largeValues() LargeValuesError {
	err := make(LargeValuesError, d.Count())
	for i := range err {
		err[i] = d.Int()
	}
	return err
}

func (e *Encoder) copyLimit(limit *CopyLimit) {
	e.Int(limit.Bytes)
	e.Int(len(limit.Keys))
	for _, k := range limit.Keys {
		e.Text(k.Name)
		e.Int(k.Written)
	}
}

func (d *Decoder) copyLimit() CopyLimit {
	limit := CopyLimit{Bytes: d.Int()}
	count := d.Count()
	limit.Keys = slices.Grow(limit.Keys, count)
	for range count {
		limit.Keys = append(limit.Keys, LimitedKey{Name: d.Text(), Written: d.Int()})
	}
	return limit
}
