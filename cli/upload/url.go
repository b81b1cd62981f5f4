package upload

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path"
	"path/filepath"
	"time"

	"github.com/wasmatrix/wasmatrix/cli/client"
	"github.com/wasmatrix/wasmatrix/cli/output"
	"github.com/wasmatrix/wasmatrix/internal/atomicfile"
	"github.com/wasmatrix/wasmatrix/internal/stall"
	"github.com/wasmatrix/wasmatrix/rpc"
)

// downloadSilence is how long a server may send nothing.
const downloadSilence = time.Minute

// FromURL opens the module with a hash in the user's cache. It downloads the module first if the
// cache lacks it, or has a damaged copy.
func FromURL(ctx context.Context, c *client.Client, address, hash string) (*File, error) {
	u, err := url.Parse(address)
	if err != nil || !IsHash(hash) {
		return nil, rpc.Errorf(rpc.InvalidRequest, "a download needs a valid URL and a whole hash")
	}
	dir, err := os.UserCacheDir()
	if err != nil {
		dir = os.TempDir()
	}
	cache := &atomicfile.Contents{Dir: filepath.Join(dir, "wasmatrix-downloads"), Suffix: ".wasm"}
	file, err := openIfHash(cache.Path(hash[len(HashPrefix):]), hash)
	if err != nil {
		shown := (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path}).String() // the rest may have a password
		if file, err = download(ctx, c, u, cache, hash); err != nil {
			code := rpc.CommunicationFailure
			if e, ok := errors.AsType[*rpc.Error](err); ok {
				code = e.Code
			}
			return nil, rpc.Errorf(code, "download %s: %s", shown, err.Error())
		}
	}
	file.Shown = path.Base(u.Path)
	return file, nil
}

func openIfHash(name, hash string) (*File, error) {
	file, err := OpenModule(name)
	if err == nil && file.Hash != hash {
		_ = file.Close() // it was only read
		return nil, rpc.Errorf(rpc.InvalidRequest, "its digest is %s, not %s; check the URL and the digest", file.Hash, hash)
	}
	return file, err
}

// download stores what is at a URL in the cache, if it has a hash.
func download(ctx context.Context, c *client.Client, from *url.URL, cache *atomicfile.Contents, hash string) (*File, error) {
	spool, err := cache.Create("partial-*")
	if err != nil {
		return nil, err
	}
	defer func() { _ = atomicfile.Discard(spool) }() // it has another name if all went well
	if err := receive(ctx, c, from, spool); err != nil {
		return nil, err
	}
	file, err := openIfHash(spool.Name(), hash)
	if err != nil {
		return nil, err
	}
	digits := hash[len(HashPrefix):]
	if err := errors.Join(file.Close(), cache.Place(spool, digits)); err != nil {
		return nil, err
	}
	return openIfHash(cache.Path(digits), hash)
}

func receive(ctx context.Context, c *client.Client, from *url.URL, to io.Writer) error {
	const advice = "without access to the server, store the file in the cluster with `wasmatrix module push FILE`"
	ctx, watch := stall.NewWatch(ctx, downloadSilence)
	defer watch.Cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, from.String(), http.NoBody)
	if err != nil {
		return err
	}
	var resp *http.Response
	err = watch.Wait(func() (err error) {
		resp, err = http.DefaultClient.Do(req) //nolint:bodyclose // see below
		return err
	})
	if err != nil {
		return fmt.Errorf("%w; %s", cmp.Or(context.Cause(ctx), errors.Unwrap(err), err), advice)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("the server answered with status %d; check the URL", resp.StatusCode)
	}
	progress := c.IO.Progress()
	defer progress.End()
	var size uint64
	to = io.MultiWriter(to, writerFunc(func(b []byte) {
		stall.Progress(ctx)
		size += uint64(len(b))
		progress.Show("downloading %s: %s", output.Clean(path.Base(from.Path)), output.Size(size))
	}))
	err = watch.Wait(func() error { _, err := io.Copy(to, io.LimitReader(resp.Body, MaxModule+1)); return err })
	switch {
	case err != nil:
		return fmt.Errorf("%w; try again", cmp.Or(context.Cause(ctx), err))
	case size == 0 || size > MaxModule:
		return rpc.Errorf(rpc.InvalidRequest, "a module has 1 byte to %s; check the URL", output.Size(MaxModule))
	}
	return nil
}
