package backup

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// shortLived provides credentials that must be refreshed for every request.
type shortLived struct{ credentials.Static }

func (*shortLived) IsExpired() bool { return true }

func TestFailedRefreshOfCredentialsKeepsABackup(t *testing.T) {
	t.Parallel()
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "" && r.URL.Path != "/bucket/a/public" {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer srv.Close()
	var provider shortLived
	c, err := minio.New(srv.Listener.Addr().String(), &minio.Options{Creds: newCredentials(&provider), Region: "local", MaxRetries: 1})
	must(t, err)
	job := fullBackup{backup: &Backup{Name: "a", target: &s3{client: c, bucket: "bucket", stall: time.Hour}}, lastKey: "k"}
	must(t, job.backup.put(t.Context(), "public", nil))
	for range 2 {
		provider.Value = credentials.Value{AccessKeyID: "id", SecretAccessKey: "secret", SignerType: credentials.SignatureV4}
		must(t, job.backup.put(t.Context(), "1", nil))
		provider.Value = credentials.Value{}
		if err := job.backup.put(t.Context(), "2", nil); !errors.Is(err, errRefresh) || !job.survives(t.Context(), err) {
			t.Fatalf("got %v, want a failed refresh that keeps the backup", err)
		}
	}
}
