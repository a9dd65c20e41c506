package membership

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"sync/atomic"
)

// Keyring holds the secret keys that the nodes of a pool share. Outgoing gossip is encrypted with the first
// key, using AES-256-GCM, and incoming gossip may use any of the keys. Nodes without a matching key are
// rejected. An empty Keyring disables encryption, so that any node can join. It is safe for concurrent use.
//
// The pool does not use memberlist's keyring, because keys cannot be removed from it while it is in use, and
// because the pool must decrypt and validate messages before memberlist receives them.
type Keyring struct {
	keys atomic.Pointer[[]key] // nil if there are no keys; never an empty slice
}

// KeySize is the length of a gossip key in bytes.
const KeySize = 32

// sealOverhead is the number of bytes that encryption adds to a message, for the nonce and the authentication
// tag.
const sealOverhead = 12 + 16

// key is a gossip encryption key. The zero value leaves messages unencrypted.
type key struct {
	mark keyMark
	aead cipher.AEAD
}

// keyMark is a fingerprint that identifies a key without revealing it. It is zero for unencrypted gossip.
type keyMark [8]byte

// Set replaces all keys. Each must be [KeySize] bytes long, or empty. An empty key makes the pool accept
// unencrypted gossip. If the first key is empty, the pool also sends its gossip unencrypted.
func (r *Keyring) Set(keys ...[]byte) error {
	var next []key
	for _, secret := range keys {
		if len(secret) == 0 {
			next = append(next, key{})
			continue
		}
		if len(secret) != KeySize {
			return fmt.Errorf("gossip key of %d bytes, want %d", len(secret), KeySize)
		}
		block, err := aes.NewCipher(secret)
		if err != nil {
			return err
		}
		k := key{}
		if k.aead, err = cipher.NewGCMWithRandomNonce(block); err != nil {
			return err
		}
		h := hmac.New(sha256.New, secret)
		h.Write([]byte("mark"))
		copy(k.mark[:], h.Sum(nil))
		next = append(next, k)
	}
	if next == nil {
		r.keys.Store(nil)
		return nil
	}
	r.keys.Store(&next)
	return nil
}

// all returns the keys, or just the zero key if the keyring is empty.
func (r *Keyring) all() []key {
	if keys := r.keys.Load(); keys != nil {
		return *keys
	}
	return []key{{}}
}

// find returns the key with the given fingerprint, or nil.
func (r *Keyring) find(mark keyMark) *key {
	keys := r.all()
	for i := range keys {
		if keys[i].mark == mark {
			return &keys[i]
		}
	}
	return nil
}

// seal encrypts message and appends it to dst. It also authenticates the message's header, so that the receiver
// detects any change to it.
func (k *key) seal(dst, message []byte, under *stamp) []byte {
	if k.aead == nil {
		return append(dst, message...)
	}
	return k.aead.Seal(dst, nil, message, under.append(nil))
}

// open decrypts and authenticates a message produced by seal. The error wraps errMalformed.
func (k *key) open(sealed []byte, under *stamp) ([]byte, error) {
	if k.aead == nil {
		return sealed, nil
	}
	message, err := k.aead.Open(nil, nil, sealed, under.append(nil))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errMalformed, err)
	}
	return message, nil
}
