package tlsconn

import (
	"bytes"
	"encoding/pem"
	"fmt"
	"os"
	"strings"

	"github.com/thunderdb/thunderdb/internal/base/charset"
)

// asn1Sequence is the first byte of a DER or PKCS #12 file.
const asn1Sequence = 0x30

// readPEM returns a PEM file as encoding/pem expects it; see [charset.Normalize].
// It fails unless the file has a usable block of kind "certificate" or "private key".
func readPEM(name, kind string) ([]byte, error) {
	file, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	text := charset.Normalize(file)
	label := strings.ToUpper(kind)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if !strings.HasSuffix(block.Type, label) {
			continue
		}
		if strings.Contains(block.Type+block.Headers["Proc-Type"], "ENCRYPTED") {
			return nil, fmt.Errorf("%s is protected by a passphrase; decrypt it with openssl pkey", name)
		}
		return text, nil
	}
	switch {
	case bytes.Contains(text, []byte(label+"-----")):
		return nil, fmt.Errorf("%s has a damaged PEM block; check that it is complete and that BEGIN and END are on lines of their own", name)
	case len(file) > 0 && file[0] == asn1Sequence && bytes.IndexByte(file, 0) >= 0:
		return nil, fmt.Errorf("%s is binary (DER or PKCS #12); convert it to PEM with openssl", name)
	case bytes.IndexByte(text, 0) >= 0:
		return nil, fmt.Errorf("%s is not plain text: %w", name, charset.ErrNUL)
	}
	return nil, fmt.Errorf("%s holds no %s in PEM format", name, kind)
}
