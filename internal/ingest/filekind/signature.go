package filekind

import "bytes"

// signatures identify binary files. Parts of them can be plain text, which must not be imported.
var signatures = []struct {
	offset      int
	magic, what string
}{
	{257, "ustar\x00", "a tar archive"},
	{257, "ustar  \x00", "a tar archive"},
	{0, "PK\x03\x04", `a ZIP archive or a spreadsheet (save that as "CSV UTF-8")`},
	{0, "7z\xbc\xaf\x27\x1c", "a 7z archive"},
	{0, "\x1f\x8b", "compressed with gzip"},
	{0, "\x28\xb5\x2f\xfd", "compressed with zstd"},
	{0, "\xfd7zXZ\x00", "compressed with xz"},
	{0, "\x04\x22\x4d\x18", "compressed with lz4"},
	{4, "1AY&SY", "compressed with bzip2"},
}

// Archive describes the archive or compressed file that starts with head, or returns "".
func Archive(head []byte) string {
	for _, s := range signatures {
		if bytes.HasPrefix(head[min(s.offset, len(head)):], []byte(s.magic)) {
			return s.what
		}
	}
	return ""
}
