package backup

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// serveSizes returns a bucket that lists, copies and deletes objects, of which it knows only the sizes. It answers
// other requests with a status.
func serveSizes(t *testing.T, sizes map[string]int64, status int) *s3 {
	t.Helper()
	var mu sync.Mutex // guards sizes
	srv := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		mu.Lock()
		defer mu.Unlock()
		name := strings.TrimPrefix(r.URL.Path, "/bucket/")
		_, source, copies := strings.Cut(r.Header.Get("X-Amz-Copy-Source"), "bucket/")
		switch {
		case r.URL.Query().Has("list-type"):
			fmt.Fprint(w, "<ListBucketResult>")
			for key, size := range sizes {
				if strings.HasPrefix(key, r.URL.Query().Get("prefix")) {
					fmt.Fprintf(w, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", key, size)
				}
			}
			fmt.Fprint(w, "</ListBucketResult>")
		case copies:
			sizes[name] = sizes[source]
			fmt.Fprint(w, "<CopyObjectResult/>")
		case r.Method == http.MethodDelete:
			delete(sizes, name)
			w.WriteHeader(http.StatusNoContent)
		default:
			w.WriteHeader(status)
		}
	}))
	t.Cleanup(srv.Close)
	c, err := minio.New(srv.Listener.Addr().String(), &minio.Options{Creds: credentials.NewStaticV4("id", "secret", ""), Region: "local", MaxRetries: 1})
	must(t, err)
	return &s3{client: c, bucket: "bucket", prefix: "p/", stall: time.Hour}
}

func TestS3ChecksAndCopiesFilesWithoutReadingThem(t *testing.T) {
	t.Parallel()
	at := serveSizes(t, map[string]int64{"p/a/1": 10, "p/a/2": 20, "p/short/1": 10, "p/short/2": 19}, http.StatusForbidden)
	named := func(name string) *Backup {
		return &Backup{Name: name, Manifest: Manifest{Files: []File{{Name: "1", Bytes: 10}, {Name: "2", Bytes: 20}}}, target: at}
	}
	must(t, named("ab").copyFiles(t.Context(), named("a")))
	must(t, at.Remove(t.Context(), "a"))
	for name, want := range map[string]error{"ab": nil, "a": ErrDamaged, "short": ErrDamaged} {
		if err := verifySizes(t.Context(), []*Backup{named(name)}); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", name, err, want)
		}
	}
}

func TestOnlyTemporaryS3ErrorsKeepABackup(t *testing.T) {
	t.Parallel()
	for status, want := range map[int]bool{http.StatusServiceUnavailable: true, http.StatusInsufficientStorage: false, http.StatusForbidden: false} {
		job := fullBackup{backup: &Backup{Name: "a", target: serveSizes(t, nil, status)}, lastKey: "k"}
		if err := job.backup.put(t.Context(), "1", nil); err == nil || job.survives(t.Context(), err) != want {
			t.Errorf("status %d: %v; want the backup kept: %t", status, err, want)
		}
	}
}

func TestTransientS3AnswersAreRetriedAndKeepABackup(t *testing.T) {
	t.Parallel()
	for code, status := range map[string]int{
		"TooManyRequests": 429, "": 408, "ClientDisconnected": 499, "RequestTimeout": 400, "Throttling": 400,
		"ExpiredToken": 400, "RequestLimitExceeded": 403, "OperationAborted": 409, "InternalError": 200,
	} {
		attempts := 0
		err := (&s3{stall: time.Hour}).do(t.Context(), "a", func(context.Context) error {
			attempts++
			return minio.ErrorResponse{StatusCode: status, Code: code}
		})
		if _, outage := errors.AsType[outageError](err); !outage || attempts != s3Attempts {
			t.Errorf("%d %s: %d attempts; taken for an outage: %t", status, code, attempts, outage)
		}
	}
}
