package volumes

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/fstest"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
	"github.com/wasmatrix/wasmatrix/runtime/files"
	"github.com/wasmatrix/wasmatrix/runtime/volume"
)

// release has the shipped files of the shop, at /data.
type release struct {
	pb.UnimplementedModuleServiceServer

	image    atomic.Pointer[files.Image]
	writable bool
	front    atomic.Pointer[files.Image] // a build on top of the image
}

func (r *release) ship(t *testing.T, contents map[string]string) {
	t.Helper()
	dir := t.TempDir()
	must(t, os.CopyFS(dir, treeOf(contents)))
	var packed bytes.Buffer
	_, err := files.Packing{}.Pack(&packed, dir, 1<<20)
	must(t, err)
	image, err := files.Open(bytes.NewReader(packed.Bytes()), int64(packed.Len()))
	must(t, err)
	r.image.Store(image)
}

func treeOf(contents map[string]string) fstest.MapFS {
	tree := fstest.MapFS{}
	for name, content := range contents {
		tree[name] = &fstest.MapFile{Data: []byte(content)}
	}
	return tree
}

func (r *release) mounts() []files.Mount {
	all := []files.Mount{{Path: "/data", Image: r.image.Load()}}
	if front := r.front.Load(); front != nil {
		all = append(all, files.Mount{Path: "/data", Image: front, Build: true})
	}
	return all
}

func (r *release) spec() *pb.InstanceSpec {
	spec := &pb.InstanceSpec{Name: "shop", Volume: "/data", VolumeBytes: 100_000_000, WritableFiles: r.writable}
	if r.image.Load() != nil {
		spec.Files = []*pb.FileMount{{Path: "/data"}}
	}
	return spec
}

func (r *release) DescribeFiles(_ context.Context, req *pb.DescribeFilesRequest) (*pb.DescribeFilesResponse, error) {
	describe, all := files.Describe(r.mounts(), req.GetVolume()), map[string]*pb.ShippedFile{}
	for _, name := range req.GetPaths() {
		if f, err := describe(name); err == nil {
			all[name] = &pb.ShippedFile{
				Directory: f.Kind == files.Directory, Digest: f.Digest, InBuild: f.InBuild, Temporary: f.Temporary,
				SizeBytes: uint64(f.Size),
			}
		}
	}
	return &pb.DescribeFilesResponse{Files: all}, nil
}

// writableShop is a shop with writable-files.
type writableShop struct {
	Cluster
	*release

	t *testing.T
}

func startWritableShop(t *testing.T, contents map[string]string) writableShop {
	t.Helper()
	t.Parallel()
	s := &stores{release: release{writable: true}}
	s.release.ship(t, contents)
	return writableShop{startShop(t, s), &s.release, t}
}

// run starts the process, and gives a program its directory /data.
func (s writableShop) run(program func(data *files.File)) {
	s.t.Helper()
	var storing sync.WaitGroup
	defer storing.Wait()
	ctx, stop := context.WithCancel(s.t.Context())
	defer stop()
	d, writer := &disk{cluster: s.Cluster, spec: s.spec()}, volume.NewWriter()
	must(s.t, writer.Take(ctx, d.tables(ctx)))
	v, err := volume.Open(ctx, volume.Config{
		Read: d.tables(ctx), Write: d.tables(ctx), Writer: writer, Quota: 1 << 20, Explain: s.t.Logf,
	})
	must(s.t, err)
	storing.Go(func() { _ = v.Run(ctx) }) // Sync returns its error
	data, err := files.New(files.Config{
		Limit: 1 << 20, Mounts: s.mounts(), Disk: files.Disk{Volume: v, Path: "/data", Writable: s.writable, Explain: s.t.Logf},
	}).Root().Open("data", files.How{})
	must(s.t, err)
	program(data)
	must(s.t, errors.Join(v.Sync(ctx), writer.Leave(ctx, d.tables(ctx))))
}

func save(dir *files.File, name, content string) error {
	f, err := dir.Open(name, files.How{Create: true, Truncate: true})
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write([]byte(content), 0)
	return err
}

// wantSeen checks what a new process reads, for words of the form NAME=CONTENT.
func (s writableShop) wantSeen(words string) {
	s.t.Helper()
	var got []string
	s.run(func(data *files.File) {
		for word := range strings.FieldsSeq(words) {
			name, _, _ := strings.Cut(word, "=")
			content := []byte("absent")
			if f, err := data.Open(name, files.How{}); err == nil {
				content, err = io.ReadAll(&stream{file: f})
				must(s.t, err)
			}
			got = append(got, name+"="+string(content))
		}
	})
	if got := strings.Join(got, " "); got != words {
		s.t.Fatalf("the process sees %s, want %s", got, words)
	}
}

func (s writableShop) wantConflicts(want string) {
	s.t.Helper()
	all, err := Conflicts(s.t.Context(), s.Cluster, "shop", s.spec(), nil)
	must(s.t, err)
	var described []string
	for _, one := range all {
		text := one.Path + " " + one.Type + " " + one.Database
		for n, is := range []bool{one.Outdated, one.Dropped, one.New} {
			if is {
				text += []string{" outdated", " dropped", " new"}[n]
			}
		}
		described = append(described, "{"+strings.Join(strings.Fields(text), " ")+"}")
	}
	if got := fmt.Sprint(described); got != want {
		s.t.Fatalf("got the conflicts %s, want %s", got, want)
	}
}

func TestLaterReleaseConflictsOnlyWhereItShipsOtherContentUntilThatIsRemoved(t *testing.T) {
	s := startWritableShop(t, map[string]string{"same": "1", "changed": "1", "deleted": "1", "old/a": "1", "linked/a": "1"})
	s.run(func(data *files.File) {
		must(t, errors.Join(save(data, "same", "mine"), save(data, "changed", "mine"), data.Remove("deleted"),
			save(data, "own", "mine"), data.Rename("old", data, "new"),
			data.Rename("linked", data, "target"), data.Symlink("target", "linked")))
	})
	s.wantConflicts("[]")

	s.ship(t, map[string]string{
		"same": "1", "changed": "2", "deleted": "2", "own": "2", "old/a": "1", "old/b": "2", "linked/a": "2",
	})
	s.wantSeen("same=mine changed=mine deleted=absent own=mine old/a=absent old/b=2 new/a=1 linked/a=1")
	s.run(func(data *files.File) { // saving again tells nothing about the new content
		must(t, errors.Join(save(data, "next", "mine"), data.Rename("next", data, "changed")))
	})
	s.wantConflicts("[{/data/changed file new} {/data/deleted new} " +
		"{/data/linked link new} {/data/own file new}]")

	for _, name := range []string{"changed", "deleted", "linked", "own"} {
		must(t, Remove(t.Context(), s.Cluster, "shop", name))
	}
	s.wantSeen("same=mine changed=2 deleted=2 own=2 linked/a=2 target/a=1")
	s.wantConflicts("[]")
}

func TestReleaseReplacesFilesThatWereSavedUnchanged(t *testing.T) {
	s := startWritableShop(t, map[string]string{"saved": "1", "swapped": "1", "linked": "1", "undone": "1", "dir/a": "1"})
	s.run(func(data *files.File) {
		must(t, errors.Join(save(data, "saved", "1"), save(data, "next", "1"), data.Rename("next", data, "swapped"),
			data.Link("linked", data, "link"), save(data, "undone", "mine"), save(data, "undone", "1"),
			data.Rename("dir", data, "away"), data.Rename("away", data, "dir")))
	})
	s.ship(t, map[string]string{"saved": "2", "swapped": "2", "linked": "2", "undone": "2", "dir/a": "2"})
	s.wantConflicts("[]")
	s.wantSeen("saved=2 swapped=2 linked=2 link=1 undone=2 dir/a=2")
	s.ship(t, map[string]string{"other": "3"})
	s.wantSeen("saved=absent swapped=absent link=1")
}

func TestReturnToEarlierShippedContentIsAChange(t *testing.T) {
	s := startWritableShop(t, map[string]string{"signup": "closed"})
	first := s.image.Load()
	s.run(func(data *files.File) { must(t, save(data, "signup", "open")) })
	s.ship(t, map[string]string{"signup": "open"})
	s.wantSeen("signup=open")
	second := s.image.Load()
	s.image.Store(first)
	s.wantSeen("signup=open")

	s.image.Store(second)
	s.run(func(data *files.File) { must(t, save(data, "signup", "closed")) })
	s.wantSeen("signup=closed")
	s.wantConflicts("[{/data/signup file new}]")
}

func TestConflictIsNewOnlyOnce(t *testing.T) {
	s := startWritableShop(t, map[string]string{"a": "1"})
	s.run(func(data *files.File) { must(t, save(data, "a", "mine")) })
	s.ship(t, map[string]string{"a": "2"})
	all, err := Conflicts(t.Context(), s.Cluster, "shop", s.spec(), s.spec())
	if len(all) != 1 || all[0].New {
		t.Errorf("got %v, %v", all, err)
	}
}

func TestChangeInABuildLastsUntilTheBuildHasOtherContent(t *testing.T) {
	s := startWritableShop(t, map[string]string{"dist/page": "1", "dist/gone": "1", "dist/settings": "1"})
	s.run(func(data *files.File) {
		must(t, errors.Join(save(data, "dist/page", "mine"), data.Remove("dist/gone"), save(data, "dist/settings", "mine"),
			data.Mkdir("dist/made"), save(data, "dist/made/a", "mine")))
	})
	first := s.image.Load()
	s.ship(t, map[string]string{"dist/page": "2", "dist/gone": "2", "dist/settings": "1", "dist/made": "2"})
	second := s.image.Load()
	s.wantSeen("dist/page=2 dist/gone=2 dist/settings=mine dist/made=2")
	s.wantConflicts("[{/data/dist/made outdated} {/data/dist/page outdated}]")

	s.image.Store(first)
	s.wantSeen("dist/page=mine dist/gone=absent dist/made/a=mine")

	s.image.Store(second)
	s.run(func(data *files.File) { must(t, errors.Join(data.Remove("dist/page"), save(data, "dist/made", "new"))) })
	s.wantSeen("dist/page=absent dist/made=new")
	s.wantConflicts("[]")
	d, err := readDisk(t.Context(), s.Cluster, "shop")
	must(t, err)
	if d.volume.Used() != uint64(len("mine")+len("new")) {
		t.Errorf("the volume has %d bytes, so it keeps hidden files", d.volume.Used())
	}
}

func TestPagesOfAnEarlierBuildAreNoConflict(t *testing.T) {
	s := startWritableShop(t, map[string]string{".next/BUILD_ID": "1", ".next/server/a": "1", ".next/server/b": "1"})
	s.run(func(data *files.File) {
		must(t, errors.Join(save(data, ".next/server/a", "new"), save(data, ".next/server/b", "new")))
	})
	s.ship(t, map[string]string{".next/BUILD_ID": "2", ".next/server/a": "2"})
	s.wantConflicts("[]")
}

func TestChangedFileThatABuildDropsIsNamed(t *testing.T) {
	s := startWritableShop(t, map[string]string{"dist/old": "1", "dist/kept": "1", "settings": "1"})
	s.run(func(data *files.File) {
		must(t, errors.Join(save(data, "dist/old", "mine"), save(data, "settings", "mine"), save(data, "dist/own", "mine")))
	})
	s.ship(t, map[string]string{"dist/kept": "1"})
	s.wantConflicts("[{/data/dist/old dropped}]")
	must(t, Remove(t.Context(), s.Cluster, "shop", "dist/old"))
	s.wantSeen("dist/old=absent dist/own=mine settings=mine")
	s.wantConflicts("[]")
}

func TestMountedBuildWinsUnderAnyNameButNotForOtherMountsBesideIt(t *testing.T) {
	s := startWritableShop(t, map[string]string{"public/page": "1"})
	s.front.Store(s.image.Load())
	s.ship(t, map[string]string{"public/logo": "1"})
	s.run(func(data *files.File) {
		must(t, errors.Join(save(data, "public/page", "mine"), save(data, "public/logo", "mine")))
	})
	s.wantSeen("public/page=mine public/logo=mine")

	s.ship(t, map[string]string{"public/page": "2"})
	s.front.Store(s.image.Load())
	s.ship(t, map[string]string{"public/logo": "2"})
	s.wantSeen("public/page=2 public/logo=mine")
	s.wantConflicts("[{/data/public/logo file new} {/data/public/page outdated}]")
}

// The digests are in users' volumes. Other ones would end their changes in builds.
func TestDigestsStayTheSame(t *testing.T) {
	s := startWritableShop(t, map[string]string{"dir/a": "content", "dir/b": ""})
	for name, content := range map[string]string{"/data/dir": "\x01a/b", "/data/dir/a": "\x00content"} {
		got, err := files.Describe(s.mounts(), "/data")(name)
		if want := fmt.Sprintf("%.16x", sha256.Sum256([]byte(content))); got.Digest != want {
			t.Errorf("%s has the digest %s, want %s: %v", name, got.Digest, want, err)
		}
	}
}

func TestCopyReplacesShippedFilesAndRemembersTheirContent(t *testing.T) {
	s := startWritableShop(t, map[string]string{"config": "1", "dist/page": "1", "themes/a": "1"})
	one := filepath.Join(t.TempDir(), "b")
	must(t, os.WriteFile(one, []byte("mine"), 0o600))
	_, err := Put(t.Context(), s.Cluster, "shop", one, "themes", user{})
	must(t, errors.Join(err, s.put(t, ".", user{}, treeOf(map[string]string{"config": "mine", "dist/page": "mine"}))))
	s.wantSeen("config=mine dist/page=mine themes/a=1 themes/b=mine")
	s.wantConflicts("[]")

	s.ship(t, map[string]string{"config": "2", "dist/page": "1"})
	s.wantConflicts("[{/data/config file new}]")
	must(t, s.put(t, ".", user{}, treeOf(map[string]string{"config": "merged"})))
	s.wantConflicts("[]")

	s.ship(t, map[string]string{"config": "merged", "dist/page": "1"})
	s.wantConflicts("[]")
	s.ship(t, map[string]string{"config": "MERGED", "dist/page": "1"})
	s.wantConflicts("[{/data/config file new}]")
}

func TestChangesOfShippedFilesWaitWhileTheSettingIsOff(t *testing.T) {
	s := startWritableShop(t, map[string]string{"changed": "1", "deleted": "1"})
	s.run(func(data *files.File) { must(t, errors.Join(save(data, "changed", "mine"), data.Remove("deleted"))) })
	var said string
	s.Remark = func(format string, args ...any) { said += fmt.Sprintf(format, args...) }
	s.want(t, nil, "<nil>", "file /data/changed")
	if !strings.HasSuffix(said, "back: /data/deleted") {
		t.Errorf("the list says %q", said)
	}
	s.writable = false
	s.wantSeen("changed=1 deleted=1")
	s.run(func(data *files.File) {
		if err := save(data, "changed", "lost"); !errors.Is(err, files.ErrReadOnly) {
			t.Errorf("got %v, want a refusal", err)
		}
	})
	s.writable = true
	s.wantSeen("changed=mine deleted=absent")
}
