package rdb

import (
	"cmp"
	"math"
	"strconv"

	"github.com/thunderdb/thunderdb/internal/collection"
)

// Value is a value that is about to be read.
type Value struct {
	// Type is collection.Unknown for a value that Read will reject.
	Type collection.Type
	d    *decoder
	read func(*decoder)
}

// Read calls add for each element, which stays valid, and stops at its first error. Duplicates and the
// consistency of a stream are left to the caller. After any error, including a [Rejection], the elements
// must be discarded. It may be called once.
func (v *Value) Read(add func(collection.Element) error) error {
	read := v.read
	v.read = nil
	v.d.add = add
	read(v.d)
	return cmp.Or(v.d.err, v.d.rejected)
}

// Map makes Read pass each element through change.
func (v *Value) Map(change func(collection.Element) collection.Element) {
	read := v.read
	v.read = func(d *decoder) {
		add := d.add
		d.add = func(e collection.Element) error { return add(change(e)) }
		read(d)
	}
}

// value returns the value that follows a type byte, and false if the type is unknown.
func (d *decoder) value(code byte) (Value, bool) {
	t, read := encodingOf(code)
	return Value{t, d, read}, read != nil
}

func encodingOf(code byte) (collection.Type, func(*decoder)) {
	switch code {
	case typeString:
		return collection.String, (*decoder).name
	case typeList:
		return collection.List, (*decoder).names
	case typeListZiplist:
		return collection.List, func(d *decoder) { d.ziplist().names() }
	case typeQuicklist:
		return collection.List, func(d *decoder) { d.repeat(func() { d.ziplist().names() }) }
	case typeQuicklist2:
		return collection.List, func(d *decoder) { d.repeat(d.quicklistNode) }
	case typeSet:
		return collection.Set, (*decoder).names
	case typeIntSet:
		return collection.Set, func(d *decoder) { d.intSet().names() }
	case typeSetListpack:
		return collection.Set, func(d *decoder) { d.listpack().names() }
	case typeZSetText:
		return collection.SortedSet, func(d *decoder) { d.repeat(func() { d.member(d.string(), d.textScore()) }) }
	case typeZSet:
		return collection.SortedSet, func(d *decoder) { d.repeat(func() { d.member(d.string(), math.Float64frombits(d.littleEndian(8))) }) }
	case typeZSetZiplist:
		return collection.SortedSet, func(d *decoder) { d.ziplist().members() }
	case typeZSetListpack:
		return collection.SortedSet, func(d *decoder) { d.listpack().members() }
	case typeHash:
		return collection.Hash, func(d *decoder) { d.repeat(func() { d.field(d.string(), d.string()) }) }
	case typeHashZipmap:
		return collection.Hash, func(d *decoder) { d.zipmap().fields() }
	case typeHashZiplist:
		return collection.Hash, func(d *decoder) { d.ziplist().fields() }
	case typeHashListpack:
		return collection.Hash, func(d *decoder) { d.listpack().fields() }
	case typeValkeyHashTTL:
		return collection.Hash, (*decoder).hashOfType22
	case typeHashListpackExPreGA:
		return collection.Hash, (*decoder).preGAListpackWithTTLs
	case typeHashTTL:
		return collection.Hash, (*decoder).hashWithTTLs
	case typeHashListpackEx:
		return collection.Hash, (*decoder).listpackWithTTLs
	case typeStream1, typeStream2, typeStream3, typeStream4, typeStream5:
		return collection.Stream, func(d *decoder) { (&streamDecoder{decoder: d, code: code}).read() }
	case typeTemplateListpack, typeTemplateListpackRef, typeTemplateArray, typeTemplateArrayRef:
		return collection.Hash, func(d *decoder) { d.templateHash(code) }
	case typeArray:
		return collection.Unknown, (*decoder).skipArray
	case typeModule:
		return collection.Unknown, func(d *decoder) { d.reject("the module type %s is not supported", d.module()) }
	}
	return collection.Unknown, nil
}

func (d *decoder) millis() int64 { return int64(d.littleEndian(8)) }

func (d *decoder) name()  { d.emit(collection.Element{Name: d.string()}) }
func (d *decoder) names() { d.repeat(d.name) }

func (p *packed) names() {
	for p.more() {
		p.d.emit(collection.Element{Name: p.next()})
	}
}

func (d *decoder) quicklistNode() {
	const plain, listpack = 1, 2
	switch container := d.length(); container {
	case plain:
		d.name()
	case listpack:
		d.listpack().names()
	default:
		d.fail("invalid list node of kind %d", container)
	}
}

func (d *decoder) member(name []byte, score float64) {
	if math.IsNaN(score) {
		d.fail("the score of %.64q is not a number", name)
	}
	d.emit(collection.Element{Name: name, Score: score})
}

func (p *packed) members() {
	for p.more() {
		p.d.member(p.next(), parseScore(p.next()))
	}
}

func (d *decoder) textScore() float64 {
	const nan, plusInfinity, minusInfinity = 253, 254, 255
	switch size := d.byte(); size {
	case nan:
		return math.NaN()
	case plusInfinity:
		return math.Inf(1)
	case minusInfinity:
		return math.Inf(-1)
	default:
		return parseScore(d.bytes(uint64(size)))
	}
}

func parseScore(text []byte) float64 {
	score, err := strconv.ParseFloat(string(text), 64)
	if err != nil {
		return math.NaN()
	}
	return score
}

func (d *decoder) field(name, value []byte) { d.emit(collection.Element{Name: name, Value: value}) }

func (p *packed) fields() {
	for p.more() {
		p.d.field(p.next(), p.next())
	}
}
