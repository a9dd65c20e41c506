package rdb

// This file skips data that ThunderDB does not represent, so that the keys after it can be read.

// module skips a module's data, and returns the name of its type.
func (d *decoder) module() string {
	name := d.moduleName()
	d.skipModuleValues()
	return name
}

// moduleAux skips the global data of a module. A module that is loaded but unused writes none, or only counts of zero.
func (d *decoder) moduleAux() (name string, isEmpty bool) {
	name = d.moduleName()
	d.skipLengths(2) // an integer that says whether the data precedes the keys
	return name, d.skipModuleValues()
}

func (d *decoder) moduleName() string {
	const (
		alphabet    = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
		versionBits = 10
	)
	var name [9]byte
	for i, id := len(name)-1, d.length()>>versionBits; i >= 0; i, id = i-1, id>>6 {
		name[i] = alphabet[id&0x3f]
	}
	return string(name[:])
}

// skipModuleValues reports whether all values are the integer 0 or an empty string.
func (d *decoder) skipModuleValues() (isEmpty bool) {
	const end, signedInt, unsignedInt, float, double, text = 0, 1, 2, 3, 4, 5
	isEmpty = true
	for kind := d.length(); kind != end; kind = d.length() {
		isZero := false
		switch kind {
		case signedInt, unsignedInt:
			isZero = d.length() == 0
		case float:
			d.skip(4)
		case double:
			d.skip(8)
		case text:
			isZero = len(d.string()) == 0 && d.rejected == nil
		default:
			d.fail("invalid module data of kind %d", kind)
		}
		isEmpty = isEmpty && isZero
	}
	return isEmpty
}

// isAttribute reports whether an opcode of Redis starts an attribute of the next value.
func isAttribute(code byte) bool { return code == opNoEvict || code == opKeyMetadata }

func (d *decoder) skipAttribute(code byte) {
	const classSize = 4
	if code == opKeyMetadata {
		d.repeat(func() {
			d.skip(classSize)
			d.skipModuleValues()
		})
	}
}

// skipArray skips a sparse array: a count, an optional cursor, and an index, a tag and a value for each element.
func (d *decoder) skipArray() {
	const text, integer, float, shortText = 0, 1, 2, 3
	d.reject("the array type is not supported")
	count := d.length()
	if d.length() != 0 {
		d.length()
	}
	for ; count > 0 && d.ok(); count-- {
		d.length()
		switch tag := d.length(); tag {
		case integer, float:
			d.skip(8)
		case text, shortText:
			d.string()
		default:
			d.fail("invalid array element of kind %d", tag)
		}
	}
}
