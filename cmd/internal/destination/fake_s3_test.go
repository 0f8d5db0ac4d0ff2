package destination

import (
	"crypto/md5"
	"encoding/base64"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

const (
	testKeyID  = "KEYID"
	testSecret = "s3cret"
)

// fakeS3 is an S3 server with the bucket "bucket". It checks the id of the key, but no signature.
type fakeS3 struct {
	mu       sync.Mutex
	objects  map[string][]byte
	uploads  map[string][]byte // by key, which is also the upload's id
	failPart int               // the number of a part that it refuses
}

func startFakeS3(t *testing.T) (*fakeS3, S3Options) {
	s := &fakeS3{objects: map[string][]byte{}, uploads: map[string][]byte{}}
	server := httptest.NewServer(s)
	t.Cleanup(server.Close)
	return s, S3Options{Endpoint: server.URL, Region: "test"}
}

// keys returns those of the objects, and of the unfinished uploads.
func (s *fakeS3) keys() (objects, uploads []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Sorted(maps.Keys(s.objects)), slices.Sorted(maps.Keys(s.uploads))
}

func refuse(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>refused</Message></Error>", code)
}

func (s *fakeS3) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)
	bucket, key, _ := strings.Cut(r.URL.Path[1:], "/")
	s.mu.Lock()
	defer s.mu.Unlock()
	switch query := r.URL.Query(); {
	case !strings.Contains(r.Header.Get("Authorization"), "Credential="+testKeyID+"/"):
		refuse(w, http.StatusForbidden, "InvalidAccessKeyId")
	case bucket != "bucket":
		refuse(w, http.StatusNotFound, "NoSuchBucket")
	case key == "" && query.Has("uploads"):
		listKeys(w, "ListMultipartUploadsResult", "Upload", s.uploads, query.Get("prefix"))
	case key == "":
		listKeys(w, "ListBucketResult", "Contents", s.objects, query.Get("prefix"))
	case query.Has("uploads"):
		s.uploads[key] = nil
		fmt.Fprintf(w, "<InitiateMultipartUploadResult><UploadId>%s</UploadId></InitiateMultipartUploadResult>", key)
	case query.Has("uploadId"):
		s.serveUpload(w, r, key, body)
	case r.Method == http.MethodDelete:
		delete(s.objects, key)
		w.WriteHeader(http.StatusNoContent)
	case s.objects[key] == nil:
		refuse(w, http.StatusNotFound, "NoSuchKey")
	default:
		http.ServeContent(w, r, key, time.Now(), strings.NewReader(string(s.objects[key])))
	}
}

func (s *fakeS3) serveUpload(w http.ResponseWriter, r *http.Request, key string, body []byte) {
	sum := md5.Sum(body)
	switch {
	case r.Method == http.MethodDelete:
		delete(s.uploads, key)
		w.WriteHeader(http.StatusNoContent)
	case r.Method == http.MethodPost:
		s.objects[key] = s.uploads[key]
		delete(s.uploads, key)
		fmt.Fprint(w, "<CompleteMultipartUploadResult><Bucket>bucket</Bucket></CompleteMultipartUploadResult>")
	case r.Header.Get("Content-Md5") != base64.StdEncoding.EncodeToString(sum[:]):
		refuse(w, http.StatusBadRequest, "BadDigest")
	case r.URL.Query().Get("partNumber") == strconv.Itoa(s.failPart):
		refuse(w, http.StatusBadRequest, "QuotaExceeded")
	default:
		s.uploads[key] = append(s.uploads[key], body...)
	}
}

func listKeys(w io.Writer, list, item string, all map[string][]byte, prefix string) {
	fmt.Fprintf(w, "<%s>", list)
	for key, data := range all {
		if strings.HasPrefix(key, prefix) {
			fmt.Fprintf(w, "<%s><Key>%s</Key><UploadId>%[2]s</UploadId><Size>%d</Size></%[1]s>", item, key, len(data))
		}
	}
	fmt.Fprintf(w, "</%s>", list)
}
