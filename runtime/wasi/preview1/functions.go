package preview1

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/tetratelabs/wazero"
	"github.com/tetratelabs/wazero/api"
	"github.com/tetratelabs/wazero/sys"
)

// ModuleName is the name of the module that guests import.
const ModuleName = "wasi_snapshot_preview1"

// Find returns the guest that makes a call, and its memory, which may be nil.
type Find func(context.Context, api.Module) (*Guest, api.Memory)

// Offer provides the functions to all modules of a runtime.
func Offer(ctx context.Context, r wazero.Runtime, find Find) error {
	b := r.NewHostModuleBuilder(ModuleName)
	for name, f := range functions() {
		types, results := make([]api.ValueType, len(f.params)), []api.ValueType{api.ValueTypeI32}
		for n, param := range f.params {
			if types[n] = api.ValueTypeI32; param == 'I' {
				types[n] = api.ValueTypeI64
			}
		}
		if name == "proc_exit" {
			results = nil
		}
		b.NewFunctionBuilder().WithGoModuleFunction(api.GoModuleFunc(func(ctx context.Context, m api.Module, stack []uint64) {
			guest, memory := find(ctx, m)
			if guest.Starting != nil {
				guest.Starting(name, stack[:len(types)])
			}
			if guest.UnlockFiles != nil {
				defer guest.UnlockFiles()
			}
			c := call{ctx: ctx, Guest: guest, memory: memory, args: stack[:len(types)]}
			stack[0] = uint64(codeOf(f.do(&c)))
		}), types, results).Export(name)
	}
	if _, err := b.Instantiate(ctx); err != nil {
		return fmt.Errorf("provide module %s: %w", ModuleName, err)
	}
	return nil
}

// function is a function of WASI. Each letter of params is a parameter: i has 32 bits, I has 64.
type function struct {
	params string
	do     func(*call) error
}

func functions() map[string]function {
	return map[string]function{
		"args_get":          {"ii", func(c *call) error { return c.putStrings(c.Args) }},
		"args_sizes_get":    {"ii", func(c *call) error { return c.putSizes(c.Args, c.ArgsPadding) }},
		"environ_get":       {"ii", func(c *call) error { return c.putStrings(c.Env) }},
		"environ_sizes_get": {"ii", func(c *call) error { return c.putSizes(c.Env, 0) }},

		"clock_res_get":  {"ii", clockResolution},
		"clock_time_get": {"iIi", clockTime},
		"random_get":     {"ii", random},
		"sched_yield":    {"", yield},
		"poll_oneoff":    {"iiii", poll},
		"proc_exit":      {"i", func(c *call) error { panic(sys.NewExitError(c.number(0))) }},
		"proc_raise":     {"i", func(*call) error { return errNotSupported }},

		"fd_read":   {"iiii", func(c *call) error { return read(c, false) }},
		"fd_pread":  {"iiiIi", func(c *call) error { return read(c, true) }},
		"fd_write":  {"iiii", func(c *call) error { return write(c, false) }},
		"fd_pwrite": {"iiiIi", func(c *call) error { return write(c, true) }},
		"fd_seek":   {"iIii", seek},
		"fd_tell":   {"ii", tell},

		"fd_advise":             {"iIIi", advise},
		"fd_allocate":           {"iII", allocate},
		"fd_close":              {"i", func(c *call) error { return c.close(c.number(0)) }},
		"fd_datasync":           {"i", sync},
		"fd_sync":               {"i", sync},
		"fd_fdstat_get":         {"ii", descriptorStatus},
		"fd_fdstat_set_flags":   {"ii", setFlags},
		"fd_fdstat_set_rights":  {"iII", setRights},
		"fd_filestat_get":       {"ii", fileStatus},
		"fd_filestat_set_size":  {"iI", setSize},
		"fd_filestat_set_times": {"iIIi", setTimes},
		"fd_prestat_get":        {"ii", mountStatus},
		"fd_prestat_dir_name":   {"iii", mountName},
		"fd_readdir":            {"iiiIi", readDirectory},
		"fd_renumber":           {"ii", renumber},

		"path_create_directory":   {"iii", createDirectory},
		"path_filestat_get":       {"iiiii", pathStatus},
		"path_filestat_set_times": {"iiiiIIi", setPathTimes},
		"path_link":               {"iiiiiii", link},
		"path_open":               {"iiiiiIIii", open},
		"path_readlink":           {"iiiiii", readLink},
		"path_remove_directory":   {"iii", removeDirectory},
		"path_rename":             {"iiiiii", rename},
		"path_symlink":            {"iiiii", symlink},
		"path_unlink_file":        {"iii", unlink},

		"sock_accept":   {"iii", accept},
		"sock_recv":     {"iiiiii", receive},
		"sock_send":     {"iiiii", send},
		"sock_shutdown": {"ii", shutdown},
	}
}

// call is a call of a function.
type call struct {
	*Guest

	ctx    context.Context //nolint:containedctx // it lives as long as the call
	memory api.Memory
	args   []uint64
}

func (c *call) number(arg int) uint32 { return uint32(c.args[arg]) }

// bytes returns a part of the guest's memory.
func (c *call) bytes(at, size uint32) ([]byte, error) {
	if size == 0 { // with any pointer
		return nil, nil
	}
	// wazero's own check overflows at the end of the address space.
	if c.memory != nil && uint64(at)+uint64(size) < 1<<32 {
		if b, ok := c.memory.Read(at, size); ok {
			return b, nil
		}
	}
	return nil, errFault
}

// put writes a number to the address in an argument.
func (c *call) put(arg int, value uint32) error {
	b, err := c.bytes(c.number(arg), 4)
	if err == nil {
		binary.LittleEndian.PutUint32(b, value)
	}
	return err
}

func (c *call) putLong(arg int, value uint64) error {
	b, err := c.bytes(c.number(arg), 8)
	if err == nil {
		binary.LittleEndian.PutUint64(b, value)
	}
	return err
}

// putSizes writes the number of strings and the size of a buffer for them: with a zero byte after
// each, and the padding.
func (c *call) putSizes(all []string, padding int) error {
	size := padding
	for _, s := range all {
		size += len(s) + 1
	}
	if err := c.put(0, uint32(len(all))); err != nil {
		return err
	}
	return c.put(1, uint32(size))
}

// putStrings writes strings, and a list of their addresses.
func (c *call) putStrings(all []string) error {
	list, at := c.number(0), c.number(1)
	for _, s := range all {
		address, err := c.bytes(list, 4)
		if err != nil {
			return err
		}
		text, err := c.bytes(at, uint32(len(s)+1))
		if err != nil {
			return err
		}
		binary.LittleEndian.PutUint32(address, at)
		text[copy(text, s)] = 0
		list, at = list+4, at+uint32(len(s)+1)
	}
	return nil
}
