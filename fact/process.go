package fact

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

// The defaults and limits of processes, in bytes.
const (
	ProcessMemory  = 512 << 20
	ProcessScratch = 1 << 30
	DefaultVolume  = 10 << 30
	MaxVolume      = 1 << 40
	// maxProcessName leaves room for the endings of its databases.
	maxProcessName = 48
)

// Lasts reports whether a spec is for a process that runs all the time, unlike a step or a task.
func Lasts(s *pb.InstanceSpec) bool { return s.GetProcess() && TraitsOf(s).Resident && !RunsOnce(s) }

// TakesOver reports whether a new instance of a spec compiles its module, and then waits until the
// leader has stopped the guest of the old one.
func TakesOver(s *pb.InstanceSpec) bool { return Lasts(s) && StopsOnPartition(s) }

// WritesAlone reports whether a process has data that only the copies on one node may change.
func WritesAlone(s *pb.InstanceSpec) bool {
	return Lasts(s) && (s.GetVolume() != "" || WritesSQL(s))
}

// UsesSQL reports whether a guest has a grant for the cluster's own databases.
func UsesSQL(s *pb.InstanceSpec) bool {
	return slices.ContainsFunc(s.GetGrants(), func(g *pb.Grant) bool { return g.GetCapabilityId() == "sql" })
}

// WritesSQL reports whether a guest may write to these databases.
func WritesSQL(s *pb.InstanceSpec) bool {
	return slices.ContainsFunc(s.GetGrants(), func(g *pb.Grant) bool {
		return g.GetCapabilityId() == "sql" && slices.Contains(g.GetPermissions(), "sql:write")
	})
}

// CommitsEarly reports whether the commits of a process may return before they are stored.
func CommitsEarly(s *pb.InstanceSpec) bool { return s.GetEarlyCommits() && WritesAlone(s) }

// UsesDisk reports whether a guest keeps the data of a process open while it runs. All such guests
// with one [DataName] run on one node.
func UsesDisk(s *pb.InstanceSpec) bool { return WritesAlone(s) || RunsBeside(s) }

// SharesDisk reports whether a guest joins those that have the data open, instead of waiting for
// their end.
func SharesDisk(s *pb.InstanceSpec) bool {
	return s.GetSharesDisk() || HasSchedule(s) && s.GetVolume() != ""
}

// CopyVariable is the environment variable with the number of a copy.
const CopyVariable = "WASMATRIX_COPY"

// MaxCopies limits the copies of a process with data. They share the cores of one host.
const MaxCopies = 64

// ValidateCopies returns an error if a component can't have so many instances.
func ValidateCopies(s *pb.InstanceSpec, count int) error {
	switch {
	case count <= 1 || !WritesAlone(s):
	case count > MaxCopies:
		return fmt.Errorf("count %d: the copies of a process with data share one host, so it can have at most %d", count, MaxCopies)
	case s.GetWasiProcess():
		return fmt.Errorf("count %d: %w; keep `count: 1`", count, errWASIAlone)
	}
	return nil
}

var errWASIAlone = errors.New("a WASI server can't share its data, because its SQLite wouldn't notice other programs")

// ValidateBeside returns an error if a command can't share the volume of a process.
func ValidateBeside(command, process *pb.InstanceSpec) error {
	if RunsBeside(command) && (command.GetWasiProcess() || process.GetWasiProcess()) {
		return errWASIAlone
	}
	return nil
}

// ValidateLoose returns an error if so many instances can only run as a component of an app.
func ValidateLoose(s *pb.InstanceSpec, count int) error {
	switch {
	case count > 1 && WritesAlone(s) && !s.GetSharesDisk():
		return fmt.Errorf("%s would have %d copies, but a process with a volume or with sql:write has copies only in an app; "+
			"set `count` in an app file, or use `wasmatrix app scale`", cmp.Or(s.GetName(), "the program"), count)
	case HasSchedule(s) && s.GetVolume() != "" && s.GetActsFor() == "":
		return errors.New("a cron job uses the --volume of a process in its app; put both into an app file")
	}
	return nil
}

func withProcessDefaults(s *pb.InstanceSpec) {
	if s.ScratchLimitBytes == nil {
		s.ScratchLimitBytes = new(uint64(ProcessScratch))
	}
	if s.GetVolume() != "" && s.GetVolumeBytes() == 0 {
		s.VolumeBytes = DefaultVolume
	}
	if (Lasts(s) || BorrowsVolume(s)) && s.GetOnPartition() == pb.OnPartition_ON_PARTITION_UNSPECIFIED {
		s.OnPartition = pb.OnPartition_ON_PARTITION_STOP
	}
}

func validateProcess(s *pb.InstanceSpec) error {
	switch {
	case !s.GetProcess() && s.GetEarlyCommits():
		return errors.New("only a process has --early-commits, because other guests don't share a connection: add --process")
	case !s.GetProcess() && s.GetWritableFiles():
		return errors.New("only a process has --writable-files, because other guests keep no files: add --process and --volume")
	case !s.GetProcess():
	case !TraitsOf(s).Guests || IsWorker(s):
		return errors.New("--process runs a program from its start, so it can't have --static, --redirect, --queue or --on-message")
	case s.GetHttpReuse() || len(s.GetWarm()) > 0:
		return errors.New("a process gets all requests, so it has no --http-reuse or --warm")
	case len(DataName(s)) > maxProcessName:
		return fmt.Errorf("name %q: a process may have %d characters, as its databases are named after it", s.GetName(),
			maxProcessName)
	case (WritesAlone(s) || BorrowsVolume(s)) && !StopsOnPartition(s):
		return errors.New("a process with a volume or with sql:write must not run twice: set --on-partition stop")
	}
	if err := validateStop(s); err != nil {
		return err
	}
	if err := validateDatabaseFile(s); err != nil {
		return err
	}
	return validateVolume(s)
}

func validateDatabaseFile(s *pb.InstanceSpec) error {
	switch file := s.GetDatabaseFile(); {
	case file == "":
	case !s.GetProcess():
		return errors.New("--database names a file of a process; other guests get the app's own database without it")
	case !validMount(file) || file == "/" || file == s.GetVolume():
		return fmt.Errorf("--database %q: want the absolute path of a file in the guest, such as /data/app.db", file)
	case strings.HasPrefix(file+"/", "/tmp/"):
		return fmt.Errorf("--database %q: /tmp never lasts; choose another directory", file)
	}
	return nil
}

// ShareDatabaseFile gives all processes of an app the setting database that one of them has.
func ShareDatabaseFile(components []*pb.Component) error {
	var first *pb.InstanceSpec
	for _, s := range SpecsOf(components) {
		switch {
		case s.GetDatabaseFile() == "":
		case first == nil:
			first = s
		case s.GetDatabaseFile() != first.GetDatabaseFile():
			return fmt.Errorf("%s has the database %s, and %s has %s; an app has one database of its own, so choose one path",
				first.GetName(), first.GetDatabaseFile(), s.GetName(), s.GetDatabaseFile())
		}
	}
	for _, s := range SpecsOf(components) {
		if s.GetProcess() {
			s.DatabaseFile = first.GetDatabaseFile()
		}
	}
	return nil
}

// WritesDatabaseByName reports whether a guest may write to its app's database without a file.
func WritesDatabaseByName(s *pb.InstanceSpec) bool {
	return !s.GetProcess() && (s.GetQueue() != "" || WritesSQL(s))
}

func validateVolume(s *pb.InstanceSpec) error {
	switch where := s.GetVolume(); {
	case where == "":
	case !s.GetProcess():
		return errors.New("only a process has a --volume: add --process")
	case !Lasts(s) && !BorrowsVolume(s):
		return errors.New("a --volume is for a process that runs all the time, its release steps and its cron jobs, not for a task")
	case !validMount(where):
		return fmt.Errorf("--volume %q: want an absolute path such as /data, / for all files, or none", where)
	case strings.Contains(where, ":"):
		return fmt.Errorf("--volume %q: give only the path in the guest; `wasmatrix volume put` copies files there", where)
	case strings.HasPrefix(where+"/", "/tmp/"):
		return fmt.Errorf("--volume %q: /tmp never lasts; choose another directory", where)
	case s.GetVolumeBytes() > MaxVolume:
		return fmt.Errorf("--volume-size of %d bytes: want at most 1TiB", s.GetVolumeBytes())
	}
	return nil
}

func validMount(where string) bool {
	return len(where) <= MaxPath && path.IsAbs(where) && path.Clean(where) == where && !strings.ContainsRune(where, 0) &&
		utf8.ValidString(where)
}

// HasProject reports whether a spec mounts the translated modules that each project has.
func HasProject(spec *pb.InstanceSpec) bool {
	return slices.ContainsFunc(spec.GetFiles(), func(m *pb.FileMount) bool { return m.GetPath() == "/.translations" })
}
