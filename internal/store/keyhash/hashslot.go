// Package keyhash maps keys to the hash slots of Redis Cluster, and to the lock stripes of a coordinator. For
// partitions, see package kv.
package keyhash

import "strings"

// Slots is the number of slots.
const Slots = 16384

// Slot returns the slot of a key, which is that of its hash tag if it has one.
func Slot(key string) int {
	if tag, ok := Tag(key); ok {
		key = tag
	}
	return int(Checksum(0, key)) % Slots
}

// Tag returns the text between the first { of a key and the next }, and whether there is any.
func Tag(key string) (tag string, ok bool) {
	_, rest, _ := strings.Cut(key, "{")
	tag, _, closed := strings.Cut(rest, "}")
	return tag, closed && tag != ""
}

// Checksum continues a CRC-16/XMODEM, which starts at 0 (Redis Cluster specification, appendix A).
func Checksum(crc uint16, text string) uint16 {
	for i := range len(text) {
		crc ^= uint16(text[i]) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
	}
	return crc
}
