package backup

import (
	"errors"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

var errRefresh = errors.New("the credentials could not be refreshed; check the IAM role or the credentials file")

// credentialChain fails if it no longer finds credentials. A plain chain would send an anonymous request instead, whose
// refusal looks permanent. The S3 client serializes the calls.
type credentialChain struct {
	credentials.Chain
	hadCredentials bool
}

func newCredentials(providers ...credentials.Provider) *credentials.Credentials {
	return credentials.New(&credentialChain{Chain: credentials.Chain{Providers: providers}})
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *credentialChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	value, err := c.Chain.RetrieveWithCredContext(cc)
	found := value.AccessKeyID != ""
	if c.hadCredentials && !found {
		return value, errRefresh
	}
	c.hadCredentials = found
	return value, err
}
