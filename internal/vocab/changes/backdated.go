package changes

import "github.com/thunderdb/thunderdb/internal/vocab/namespace"

// BackdatedKey returns the key that is written when other keys change without getting new timestamps. Its version
// tells watches and backups that a listing of changes would be incomplete.
func BackdatedKey() []byte { return namespace.Internal.Key([]byte("watch/backdated")) }
