package rdb

// This file skips data that ThunderDB does not represent, so that the keys after it can be read.

// module skips a module's data, and returns the name of its type.
func (d *decoder) module() string {
	const (
		alphabet    = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_"
		versionBits = 10
	)
	var name [9]byte
	for i, id := len(name)-1, d.length()>>versionBits; i >= 0; i, id = i-1, id>>6 {
		name[i] = alphabet[id&0x3f]
	}
	d.skipModuleValues()
	return string(name[:])
}

func (d *decoder) skipModuleValues() {
	const end, signedInt, unsignedInt, float, double, text = 0, 1, 2, 3, 4, 5
	for kind := d.length(); kind != end; kind = d.length() {
		switch kind {
		case signedInt, unsignedInt:
			d.length()
		case float:
			d.skip(4)
		case double:
			d.skip(8)
		case text:
			d.string()
		default:
			d.fail("invalid module data of kind %d", kind)
		}
	}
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
