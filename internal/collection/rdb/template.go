package rdb

import "github.com/thunderdb/thunderdb/internal/collection"

// template is the field names of hashes that Redis 8.10 and later save as values only. A file defines its
// templates before its keys, which refer to them by ID. A payload starts with its own.
type template [][]byte

// nameOverhead is the memory that a template needs for a name beyond its bytes, as the slice grows.
const nameOverhead = 64

func (d *decoder) appendName(t template, name []byte) template {
	if d.reserve != nil {
		d.reserve(nameOverhead)
	}
	return append(t, name)
}

func (d *decoder) templateNames() (t template) {
	d.repeat(func() { t = d.appendName(t, d.string()) })
	return t
}

func (d *decoder) defineTemplate() {
	if d.templates == nil {
		d.templates = map[uint64]template{}
	}
	id := d.length()
	d.templates[id] = d.templateNames()
	if d.rejected != nil {
		d.fail("hash template %d cannot be read: %v", id, d.rejected)
	}
}

func (d *decoder) definedTemplate(id uint64) template {
	t, found := d.templates[id]
	if !found && d.rejected == nil {
		d.fail("hash template %d is not defined", id)
	}
	return t
}

func (d *decoder) ownTemplate() (t template) {
	const listpack, plain = 0, 1
	switch format := d.length(); format {
	case listpack:
		for p := d.listpack(); p.more(); {
			t = d.appendName(t, p.next())
		}
	case plain:
		t = d.templateNames()
	default:
		d.fail("invalid hash template of kind %d", format)
	}
	return t
}

func (d *decoder) templateValues(t template, next func() []byte) {
	for i := 0; i < len(t) && d.ok(); i++ {
		d.emit(collection.Element{Name: t[i], Value: next()})
	}
}

// templateHash reads a hash of one of the four template types.
func (d *decoder) templateHash(code byte) {
	var t template
	switch code {
	case typeTemplateListpack, typeTemplateArray:
		t = d.ownTemplate()
	case typeTemplateArrayRef:
		t = d.definedTemplate(d.length())
	}
	if code == typeTemplateArray || code == typeTemplateArrayRef {
		d.templateValues(t, d.string)
		return
	}
	p := d.listpack()
	if id := p.nextInt(); code == typeTemplateListpackRef {
		t = d.definedTemplate(uint64(id))
	}
	d.templateValues(t, p.next)
	p.check(!p.more())
}
