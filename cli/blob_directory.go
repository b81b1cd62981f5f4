package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/wasmatrix/wasmatrix/capability"
	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/rpc"
	"github.com/wasmatrix/wasmatrix/store/blob"
)

// blobsAtOnce is how many blobs of a directory are sent or deleted in parallel.
const blobsAtOnce = 8

// prefixOf returns what the keys in a directory begin with.
func prefixOf(dir string) string {
	if dir = strings.TrimSuffix(dir, "/"); dir == "" || dir == "." {
		return ""
	}
	return dir + "/"
}

// forBlobs calls a function for each key, and reports how many there were.
func forBlobs(ctx context.Context, c *client.Client, done string, keys []string, do func(context.Context, string) error) error {
	progress := c.IO.Progress()
	work, working := errgroup.WithContext(ctx)
	work.SetLimit(blobsAtOnce)
	for n := 0; n < len(keys) && working.Err() == nil; n++ {
		progress.Show("%s %d of %d blobs", done, n, len(keys))
		work.Go(func() error {
			if err := do(working, keys[n]); err != nil {
				return fmt.Errorf("blob %q: %w; others may have been %s, so run the command again", keys[n], err, done)
			}
			return nil
		})
	}
	err := cmp.Or(work.Wait(), ctx.Err())
	if progress.End(); err != nil {
		return err
	}
	return c.IO.Result(map[string]int{"blobs": len(keys)}, "%s %s", done, output.Count(len(keys), "blob"))
}

func putDirectory(ctx context.Context, c *client.Client, b blob.Bucket, prefix, dir string, o capability.PutOptions) error {
	var keys []string
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil, entry.IsDir():
			return err
		case entry.Type() == fs.ModeSymlink:
			return fmt.Errorf("%s is a link; remove it, or store a copy of the directory from `cp -RL`", name)
		case !entry.Type().IsRegular(): // sockets, pipes and devices have no content
			c.IO.Note("%s is left out, because it is no regular file", name)
			return nil
		}
		if keys, err = append(keys, prefix+name), capability.ValidateKey(prefix+name); err != nil {
			return fmt.Errorf("%q: %w", name, err)
		}
		return nil
	})
	if err != nil {
		return rpc.Errorf(rpc.InvalidRequest, "read the directory %s: %w; nothing was stored", dir, err)
	}
	return forBlobs(ctx, c, "stored", keys, func(ctx context.Context, key string) error {
		_, err := putFile(ctx, b, key, dir+string(filepath.Separator)+filepath.FromSlash(key[len(prefix):]), o, nil)
		return err
	})
}

func keysIn(ctx context.Context, b blob.Bucket, prefix string) (keys []string, _ error) {
	for info, err := range b.List(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		keys = append(keys, info.Key)
	}
	if keys == nil {
		return nil, rpc.Errorf(rpc.InvalidRequest, "no key in this bucket begins with %q; see `wasmatrix blob ls`", prefix)
	}
	return keys, nil
}

func getDirectory(ctx context.Context, c *client.Client, b blob.Bucket, prefix, dir string) error {
	all, err := keysIn(ctx, b, prefix)
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	root, err := os.OpenRoot(dir) // guests have chosen the keys
	if err != nil {
		return err
	}
	defer root.Close()
	keys := slices.DeleteFunc(slices.Clone(all), func(key string) bool {
		n, _ := slices.BinarySearch(all, key+"/")
		unfit := !fs.ValidPath(key[len(prefix):]) || key == prefix+"." || n < len(all) && strings.HasPrefix(all[n], key+"/")
		if unfit {
			c.IO.Note("%q can't be the name of a file here", key)
		}
		return unfit
	})
	err = forBlobs(ctx, c, "saved", keys, func(ctx context.Context, key string) error {
		return saveBlob(ctx, b, key, root, key[len(prefix):])
	})
	if err == nil && len(keys) < len(all) {
		return rpc.Errorf(rpc.InvalidRequest, "%d of %d blobs were left out; get each without --recursive", len(all)-len(keys),
			len(all))
	}
	return err
}

// saveBlob writes a file that appears when it is complete.
func saveBlob(ctx context.Context, b blob.Bucket, key string, root *os.Root, name string) error {
	open, err := b.Get(ctx, key)
	if err != nil {
		return err
	}
	defer open.Close()
	partial := ".wasmatrix-" + rand.Text()
	file, err := root.OpenFile(partial, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = io.Copy(file, open)
	if err = cmp.Or(err, file.Close(), root.MkdirAll(path.Dir(name), 0o700)); err == nil {
		err = root.Rename(partial, name)
	}
	if err != nil {
		return errors.Join(err, root.Remove(partial))
	}
	return nil
}

func removeDirectory(ctx context.Context, c *client.Client, b blob.Bucket, prefix string) error {
	keys, err := keysIn(ctx, b, prefix)
	if err == nil {
		err = c.Confirm("delete " + output.Count(len(keys), "blob"))
	}
	if err != nil {
		return err
	}
	return forBlobs(ctx, c, "deleted", keys, func(ctx context.Context, key string) error {
		_, err := b.Delete(ctx, key)
		return err
	})
}
