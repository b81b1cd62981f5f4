package compression

import (
	"bytes"
	"compress/flate"
)

type compressor struct {
	format *format
	writer writer
	usual  bool // it has the default settings
	output bytes.Buffer
}

func newCompressor(f *format, level int, dictionary []byte) (c *compressor, err error) {
	if c = (&compressor{format: f, usual: level == flate.DefaultCompression && dictionary == nil}); c.usual {
		c.writer, _ = f.writers.Get().(writer)
	}
	if c.writer == nil {
		if c.writer, err = f.newWriter(level, dictionary); err != nil {
			return nil, err
		}
	}
	c.writer.Reset(&c.output)
	return c, nil
}

func (c *compressor) step(input []byte, last bool) (output []byte, used int, idle bool, err error) {
	c.output.Reset()
	if len(input) > 0 {
		used, err = c.writer.Write(input)
	}
	if last && err == nil {
		err = c.writer.Close()
	}
	return c.output.Bytes(), used, true, err
}

func (c *compressor) flush() ([]byte, error) {
	c.output.Reset()
	err := c.writer.Flush()
	return c.output.Bytes(), err
}

func (c *compressor) size() int { return 1<<20 + 4*piece + c.format.writerBytes }

func (c *compressor) close() {
	if c.usual {
		c.format.writers.Put(c.writer)
	}
}
