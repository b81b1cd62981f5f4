// Command thumbnails makes the thumbnail of one photo. A job may run twice, which does no harm.
package main

import (
	"bytes"
	"context"
	"database/sql"
	"image"
	"image/jpeg"
	_ "image/png"
	"io/fs"

	wasmatrix "github.com/wasmatrix/wasmatrix/sdk/go"
	_ "github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"
)

const side, mostPixels = 320, 50_000_000

func main() {
	wasmatrix.Work(func(job wasmatrix.Job) error {
		files, id, state := wasmatrix.Blobs("blob"), string(job.Data), "unreadable"
		file, err := fs.ReadFile(files, id+"/full")
		if err != nil {
			return err
		}
		if small, ok := shrink(file); ok {
			if _, err := files.Put(id+"/small", small, &wasmatrix.PutOptions{ContentType: "image/jpeg"}); err != nil {
				return err
			}
			state = "ready"
		}
		db, err := sql.Open("wasmatrix", "sql")
		if err != nil {
			return err
		}
		if _, err := db.ExecContext(context.Background(), "UPDATE photos SET state = ? WHERE id = ?", state, id); err != nil {
			return err
		}
		return wasmatrix.Messaging("messaging").Publish("photos.changed", job.Data)
	})
}

// shrink returns a JPEG of the square in the middle of a picture, and reports whether that worked.
func shrink(file []byte) (*bytes.Buffer, bool) {
	if size, _, err := image.DecodeConfig(bytes.NewReader(file)); err != nil || size.Width*size.Height > mostPixels {
		return nil, false
	}
	photo, _, err := image.Decode(bytes.NewReader(file))
	if err != nil {
		return nil, false
	}
	width, height := photo.Bounds().Dx(), photo.Bounds().Dy()
	square, small := min(width, height), image.NewRGBA(image.Rect(0, 0, side, side))
	for n := range side * side {
		x, y := n%side, n/side
		small.Set(x, y, photo.At((width-square)/2+x*square/side, (height-square)/2+y*square/side))
	}
	var out bytes.Buffer
	return &out, jpeg.Encode(&out, small, nil) == nil
}
