package linuxpkg

import (
	"bytes"
	"compress/gzip"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strconv"

	"github.com/goreleaser/nfpm/v2/files"

	"github.com/dynaring/dynaring/cmd/internal/tools/dist/release"
)

const (
	user = "dynaring" // and its group; preinstall.sh creates both
	docs = "/usr/share/doc/dynaring"
	// share has the manual and the files for monitoring. Minimal systems drop what is in docs.
	share = "/usr/share/dynaring"
)

// sharedFile matches the files that go to share: text, and no editor's backup.
var sharedFile = regexp.MustCompile(`^(README|[a-z]+(-[a-z]+)*)\.(md|svg|yml|json)$`)

// listContents returns what a package installs.
func (f Format) listContents(s *stage, r *release.Release, p release.Program) files.Contents {
	entry := func(kind, path, owner, group string, mode fs.FileMode, source string) *files.Content {
		info := &files.ContentFileInfo{Owner: owner, Group: group, Mode: mode}
		return &files.Content{Type: kind, Destination: path, Source: source, FileInfo: info}
	}
	public := func(path, source string) *files.Content {
		return entry(files.TypeFile, path, "root", "root", 0o644, source)
	}
	directory := func(path string) *files.Content {
		return entry(files.TypeDir, path, "root", "root", 0o755, "")
	}
	contents := files.Contents{
		entry(files.TypeFile, "/usr/bin/dynaring", "root", "root", 0o755, s.writeFile(p.Binary)),
		public(f.units+"/dynaring.service", s.copyFile("packaging/systemd/dynaring.service")),

		// The configuration holds passwords. The node can read it, but not change it.
		entry(files.TypeDir, "/etc/dynaring", "root", user, 0o750, ""),
		entry(files.TypeConfigNoReplace, "/etc/dynaring/node.toml", "root", user, 0o640, s.copyFile("packaging/node.toml")),
		entry(files.TypeDir, "/var/backups/dynaring", user, user, 0o750, ""),

		public("/usr/share/man/man1/dynaring.1.gz", s.compressFile(r.Manual)),
		public("/usr/share/bash-completion/completions/dynaring", s.writeFile(r.Bash)),
		public(f.zshFunctions+"/_dynaring", s.writeFile(r.Zsh)),
		directory(docs),
		public(f.license, s.writeFile(r.License)),
		public(docs+"/"+release.LicensesFile, s.writeFile(p.Licenses)),
		directory(share),
		public(share+"/CHANGELOG.md", s.copyFile("CHANGELOG.md")),
		directory(share + "/packaging"),
	}
	// The paths are those of the repository, so that the manual's links and commands work.
	for _, tree := range []string{"docs", "packaging/monitoring"} {
		err := fs.WalkDir(s.source, tree, func(name string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir():
				contents = append(contents, directory(share+"/"+name))
			case sharedFile.MatchString(d.Name()):
				contents = append(contents, public(share+"/"+name, s.copyFile(name)))
			}
			return nil
		})
		s.err = errors.Join(s.err, err)
	}
	return contents
}

// stage is a directory for the files of one package: nfpm reads only from disk. Each method returns
// the path of the new file, and records its error in err.
type stage struct {
	dir    string
	source fs.FS
	files  int
	err    error
}

func (s *stage) writeFile(content []byte) string {
	s.files++
	path := filepath.Join(s.dir, strconv.Itoa(s.files))
	s.err = errors.Join(s.err, os.WriteFile(path, content, 0o600))
	return path
}

// copyFile stages a text file of the repository. A checkout may have CRLF, which breaks scripts.
func (s *stage) copyFile(name string) string {
	text, err := fs.ReadFile(s.source, name)
	s.err = errors.Join(s.err, err)
	return s.writeFile(bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")))
}

func (s *stage) compressFile(content []byte) string {
	var compressed bytes.Buffer
	w := gzip.NewWriter(&compressed)
	_, err := w.Write(content)
	s.err = errors.Join(s.err, err, w.Close())
	return s.writeFile(compressed.Bytes())
}
