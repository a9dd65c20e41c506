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

// copyLimits adds the section of a frame that has the limits of its requests.
func (e *Encoder) copyLimits(requests []Request) {
	if !slices.ContainsFunc(requests, func(r Request) bool { return len(r.CopyLimit.Keys) > 0 }) {
		return
	}
	for i := range requests {
		limit := &requests[i].CopyLimit
		e.Int(limit.Bytes)
		e.Int(len(limit.Keys))
		for _, k := range limit.Keys {
			e.Text(k.Name)
			e.Int(k.Written)
		}
	}
}

func (d *Decoder) copyLimits(requests []Request) {
	for i := 0; i < len(requests) && d.More(); i++ {
		limit := &requests[i].CopyLimit
		limit.Bytes = d.Int()
		count := d.Count()
		limit.Keys = slices.Grow(limit.Keys, count)
		for range count {
			limit.Keys = append(limit.Keys, LimitedKey{Name: d.Text(), Written: d.Int()})
		}
	}
}
