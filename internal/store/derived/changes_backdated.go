package derived

import "github.com/thunderdb/thunderdb/internal/store/namespace"

// BackdatedKey returns the key that is written when other keys change without getting new timestamps. Its version
// tells watches and backups that a listing of changes would be incomplete.
func BackdatedKey() []byte { return namespace.Internal.Key([]byte("watch/backdated")) }
