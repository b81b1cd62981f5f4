package files

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

// Packed describes a packed directory.
type Packed struct {
	Files int // including directories and symbolic links
	// Outside are the symbolic links that lead out of the directory. Guests can't follow them.
	Outside []string
	// Hidden are the [Hidden] files and directories that were left out, and Omitted those of
	// [Packing.Omit].
	Hidden, Omitted []string
	// IntoHidden are the symbolic links that lead to what was left out as hidden.
	IntoHidden []string
}

// Packing says what [Packing.Pack] leaves out.
type Packing struct {
	// Timeless leaves out the times of modification, so that all checkouts of a repository give the
	// same bytes.
	Timeless bool
	// Public leaves out [Hidden] files and empty directories.
	Public bool
	// Omit are files and directories to leave out, under whichever name they appear.
	Omit []fs.FileInfo
	// Ignore reports whether a path in the directory is left out. It may be nil.
	Ignore func(name string, isDir bool) bool
	// Extra is added to the files. It may be nil.
	Extra *Extra
}

// Extra is a file that isn't on the disk. Its name is [Hidden] and has no slash, and it needs
// [Packing.Public], so no other file has that name.
type Extra struct {
	Name    string
	Content []byte
}

// Hidden reports whether a path has a name that begins with a dot, such as .git or .env. The
// directory .well-known is meant to be public (RFC 8615).
func Hidden(path string) bool {
	for name := range strings.SplitSeq(path, "/") {
		if strings.HasPrefix(name, ".") && name != ".well-known" {
			return true
		}
	}
	return false
}

// Pack writes a directory as an archive that [Open] reads. The same names, contents and times of
// modification always give the same bytes. It fails if the archive exceeds a limit in bytes.
func (how Packing) Pack(to io.Writer, dir string, limit int64) (*Packed, error) {
	if info, err := os.Stat(dir); err != nil {
		return nil, fmt.Errorf("pack files: %w", err)
	} else if !info.IsDir() {
		return nil, fmt.Errorf("pack files: %s is not a directory", dir)
	}
	root, err := os.OpenRoot(dir) // a link that changes meanwhile can't lead out of it
	if err != nil {
		return nil, fmt.Errorf("pack files: %w", err)
	}
	defer func() { _ = root.Close() }() // it was only read
	p := &packer{how: how, root: root, dir: dir, to: tar.NewWriter(&limited{to: to, left: limit, limit: limit})}
	err = fs.WalkDir(root.FS(), ".", p.add)
	if err == nil {
		err = p.addExtra()
	}
	if err == nil {
		err = p.to.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("pack files: %w", err)
	}
	return &p.Packed, nil
}

type packer struct {
	Packed

	root *os.Root
	dir  string
	to   *tar.Writer
	how  Packing

	empty []*tar.Header // directories that are written once they turn out to contain a file
}

// add adds a file. fs.WalkDir visits the files of each directory in the order of their names.
func (p *packer) add(name string, entry fs.DirEntry, err error) error {
	shown := path.Join(p.dir, name) // for errors
	switch {
	case err != nil:
		return fmt.Errorf("%s: %w", shown, err)
	case name == ".":
		return nil
	case p.how.Ignore != nil && p.how.Ignore(name, entry.IsDir()):
		return skip(entry)
	case p.how.Public && Hidden(name):
		p.Hidden = append(p.Hidden, name)
		return skip(entry)
	case p.Files+len(p.empty) >= MaxEntries:
		return fmt.Errorf("%s contains more than %d files: pack only what the guest needs", p.dir, MaxEntries)
	case strings.Count(name, "/") >= MaxDepth:
		return fmt.Errorf("%s is in more than %d directories", shown, MaxDepth)
	}
	if err := checkName(path.Base(name)); err != nil {
		return fmt.Errorf("%q: %w: rename it", shown, err)
	}
	if p.how.Extra != nil && !strings.Contains(name, "/") && name > p.how.Extra.Name {
		if err := p.addExtra(); err != nil {
			return err
		}
	}
	info, err := p.root.Lstat(name)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(p.how.Omit, func(other fs.FileInfo) bool { return os.SameFile(info, other) }) {
		p.Omitted = append(p.Omitted, name)
		return skip(entry)
	}
	header := &tar.Header{Name: name, Mode: 0o644, ModTime: time.Unix(info.ModTime().Unix(), 0)}
	switch info.Mode().Type() {
	case fs.ModeDir:
		// Temporary files change a directory's time, but not what the guest sees.
		header.Typeflag, header.Name, header.Mode, header.ModTime = tar.TypeDir, name+"/", 0o755, time.Unix(0, 0)
		return p.write(header)
	case fs.ModeSymlink:
		header.Typeflag, header.ModTime = tar.TypeSymlink, time.Unix(0, 0)
		if header.Linkname, err = p.root.Readlink(name); err != nil {
			return err
		}
		header.Linkname = strings.ReplaceAll(header.Linkname, string(os.PathSeparator), "/")
		if err := checkTarget(header.Linkname); err != nil {
			return fmt.Errorf("the symbolic link %s leads to %q: %w", shown, header.Linkname, err)
		}
		if leadsOut(name, header.Linkname) {
			p.Outside = append(p.Outside, name)
		} else if p.how.Public && leadsToHidden(name, header.Linkname) {
			p.IntoHidden = append(p.IntoHidden, name)
		}
		return p.write(header)
	case 0:
		header.Typeflag, header.Size = tar.TypeReg, info.Size()
		return p.addContent(header, shown)
	}
	return fmt.Errorf("%s is neither a file nor a directory nor a symbolic link: remove it, or pack another directory", shown)
}

// addExtra writes the extra file, unless that has happened.
func (p *packer) addExtra() error {
	extra := p.how.Extra
	if extra == nil {
		return nil
	}
	p.how.Extra = nil
	header := &tar.Header{Name: extra.Name, Mode: 0o644, ModTime: time.Unix(0, 0)}
	header.Typeflag, header.Size = tar.TypeReg, int64(len(extra.Content))
	if err := p.write(header); err != nil {
		return err
	}
	_, err := p.to.Write(extra.Content)
	return err
}

// skip returns what makes fs.WalkDir leave out a file or a directory.
func skip(entry fs.DirEntry) error {
	if entry.IsDir() {
		return fs.SkipDir
	}
	return nil
}

// write begins an entry of the archive.
func (p *packer) write(header *tar.Header) error {
	if p.how.Timeless {
		header.ModTime = time.Unix(0, 0)
	}
	parents := slices.DeleteFunc(p.empty, func(dir *tar.Header) bool { return !strings.HasPrefix(header.Name, dir.Name) })
	p.empty = nil
	if p.how.Public && header.Typeflag == tar.TypeDir {
		p.empty = slices.Concat(parents, []*tar.Header{header})
		return nil
	}
	for _, h := range append(parents, header) {
		p.Files++
		if err := p.to.WriteHeader(h); err != nil {
			return err
		}
	}
	return nil
}

func (p *packer) addContent(header *tar.Header, shown string) error {
	file, err := p.root.Open(header.Name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // it was only read
	if err := p.write(header); err != nil {
		return err
	}
	n, err := io.Copy(p.to, file)
	if errors.Is(err, tar.ErrWriteTooLong) || err == nil && n < header.Size {
		return fmt.Errorf("%s changed while it was packed: try again", shown)
	}
	return err
}

// leadsOut reports whether a symbolic link leads out of the packed directory.
func leadsOut(name, target string) bool {
	if strings.HasPrefix(target, "/") {
		return true
	}
	where := path.Join(path.Dir(name), target)
	return where == ".." || strings.HasPrefix(where, "../")
}

func leadsToHidden(name, target string) bool { return Hidden(path.Join("/", path.Dir(name), target)) }

// limited fails if too much is written.
type limited struct {
	to          io.Writer
	left, limit int64
}

// TooLargeError is returned if a packed directory exceeds the limit.
type TooLargeError struct{ Limit int64 }

func (e *TooLargeError) Error() string {
	return fmt.Sprintf("the files exceed %d MiB, the maximum for one directory: pack only what the guest needs, "+
		"or mount several directories", e.Limit>>20)
}

func (l *limited) Write(b []byte) (int, error) {
	if l.left -= int64(len(b)); l.left < 0 {
		return 0, &TooLargeError{l.limit}
	}
	return l.to.Write(b)
}
