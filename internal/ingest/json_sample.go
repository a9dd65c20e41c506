package ingest

import (
	"errors"
	"io"
	"slices"
)

// sampleObjects is how many objects SampleJSON keeps.
const sampleObjects = 20

// recordFields are the fields of a record of an export.
var recordFields = []string{
	"key", "key_b64", "value", "value_b64", "content_type", "content_type_b64", "expires", "ttl", "version", "deleted",
	"db", "type", "elements", "part", "more",
}

// JSONSample is the first objects of a JSON input.
type JSONSample struct {
	objects []object

	InArray bool // the first object is in an array
	Keyless bool // it has objects and no syntax error, but none of them has the key of a record
}

// SampleJSON consumes the first objects of the input, and leaves errors to the parser. With untilKey, it instead reads
// up to dialectBytes until an object has the key of a record. So it neither waits for more of an export, nor misses
// records behind faulty ones.
func SampleJSON(input io.Reader, untilKey bool) JSONSample {
	var s JSONSample
	f := newFlattener(io.LimitReader(input, dialectBytes), dialectBytes)
	keyed := false
	var err error
	isComplete := func() bool {
		if untilKey {
			return keyed
		}
		return len(s.objects) == sampleObjects
	}
	for err == nil && !isComplete() {
		f.out.Reset()
		if err = f.advance(); err != nil || f.out.Len() == 0 {
			continue
		}
		var o object
		if o, err = parseObject(f.out.Bytes()); err != nil {
			continue
		}
		if len(s.objects) == 0 {
			s.InArray = f.inArray
		}
		if len(s.objects) < sampleObjects {
			s.objects = append(s.objects, o)
		}
		keyed = keyed || o.has("key", "key_b64")
	}
	intact := err == nil || errors.Is(err, io.EOF) || len(s.objects) == sampleObjects
	s.Keyless = intact && !keyed && len(s.objects) > 0 && len(s.objects[0]) > 0
	return s
}

func (o object) has(names ...string) bool {
	return slices.ContainsFunc(o, func(f field) bool { return slices.Contains(names, f.name) })
}

// IsList reports whether the input is an array or has several objects.
func (s JSONSample) IsList() bool { return s.InArray || len(s.objects) > 1 }

// HasKey reports whether there is a first object, and it has the key of a record.
func (s JSONSample) HasKey() bool { return len(s.objects) > 0 && s.objects[0].has("key", "key_b64") }

// IsForeign reports whether there is a first object, and it lacks the key of a record or has a field that records do not.
func (s JSONSample) IsForeign() bool {
	if len(s.objects) == 0 {
		return false
	}
	first := s.objects[0]
	isUnknown := func(f field) bool { return !slices.Contains(recordFields, f.name) }
	return !s.HasKey() || slices.ContainsFunc(first, isUnknown)
}

// FirstFields lists the fields of the first object, which must exist.
func (s JSONSample) FirstFields() string { return s.objects[0].describe() }

// LikelyKey returns a field that gives each object its own key, preferably "id". It returns "" if there is none.
func (s JSONSample) LikelyKey() string {
	const mostTried = 100
	first := s.objects[0]
	for _, f := range slices.Concat(object{{name: "id"}}, first[:min(mostTried, len(first))]) {
		keys := map[string]bool{}
		for _, o := range s.objects {
			if key, err := o.key(f.name); err == nil {
				keys[string(key)] = true
			}
		}
		if len(keys) == len(s.objects) {
			return f.name
		}
	}
	return ""
}

// Overwrites reports whether later objects repeat any fields of earlier ones, and whether they repeat most of them,
// as the rows of a table do.
func (s JSONSample) Overwrites() (some, most bool) {
	later := map[string]bool{}
	var earlier, repeated int
	for i := len(s.objects) - 1; i > 0; i-- {
		for _, f := range s.objects[i] {
			later[f.name] = true
		}
		for _, f := range s.objects[i-1] {
			earlier++
			if later[f.name] {
				repeated++
			}
		}
	}
	return repeated > 0, 2*repeated > earlier
}
