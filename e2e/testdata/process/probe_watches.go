package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/fsnotify/fsnotify"
)

func init() {
	same("watch-directory", watching(func(w *watched, dir string) {
		for n := range 50 { // more than one read of the directory returns
			put(dir+strings.Repeat("a", 150+n), "")
		}
		early, outside := must(os.Create(dir+"early")), newDir()
		defer early.Close()
		w.after(w.Add(dir))
		w.after(errOf(early.WriteString("text")))
		w.after(os.Rename(dir+"early", dir+"late"))
		w.after(early.Truncate(1))
		w.after(early.Chmod(0o600))
		w.after(os.Rename(dir+"late", outside+"late"))
		w.after(errOf(early.WriteString("unseen")))
		w.after(os.WriteFile(dir+"empty", nil, 0o600))
		w.after(os.WriteFile(dir+"new", []byte("text"), 0o600))
		w.after(os.Symlink("new", dir+"link"))
		w.after(os.WriteFile(dir+"link", nil, 0o600))
		w.after(os.Chtimes(dir+"new", time.Unix(1, 0), time.Unix(1, 0)))
		w.after(os.MkdirAll(dir+"sub/unseen", 0o700))
		w.after(os.Chmod(dir+"sub", 0o755))
		w.after(os.Remove(dir + "sub"))
		w.after(os.RemoveAll(dir + "sub"))
		w.after(w.Remove(dir))
		w.after(os.Remove(dir + "new"))
	}))
	same("watch-file", watching(func(w *watched, dir string) {
		name := dir + "settings"
		w.after(w.Add(name))
		w.after(w.Add(put(name, "first")))
		w.after(os.WriteFile(name, []byte("second"), 0o600))
		w.after(os.Chmod(name, 0o640))
		w.after(os.Rename(put(dir+"draft", "third"), name))
		w.after(w.Add(name))
		w.after(os.Rename(name, dir+"old"))
		w.after(w.Add(put(name, "fourth")))
		open := must(os.Open(name))
		w.after(os.Remove(name))
		w.after(open.Close())
	}))
	same("watch-root", watching(func(w *watched, dir string) {
		root := must(os.OpenRoot(dir))
		defer root.Close()
		w.after(root.Mkdir("top", 0o700))
		w.after(w.Add(dir + "top"))
		w.after(root.WriteFile("top/a", []byte("text"), 0o600))
		w.after(root.Chmod("top/a", 0o640))
		w.after(root.Rename("top/a", "top/b"))
		w.after(root.Remove("top/b"))
		w.after(root.Mkdir("top/sub", 0o700))
		w.after(root.RemoveAll("top"))
	}))
}

// watched records the events of a watcher.
type watched struct {
	*fsnotify.Watcher
	marks string // a directory
	steps []string
}

// watching gives a probe a watcher and a new directory.
func watching(run func(w *watched, dir string)) func() string {
	return func() string {
		w := &watched{Watcher: must(fsnotify.NewWatcher()), marks: newDir()}
		must(0, w.Add(w.marks))
		run(w, newDir())
		return say(w.steps, w.Close())
	}
}

// after records the result of a step, and its events. They end with the event of a new mark.
func (w *watched) after(result error) {
	mark := filepath.Base(must(os.MkdirTemp(w.marks, "mark")))
	for seen := []string{cause(result)}; ; {
		select {
		case err := <-w.Errors:
			panic(err)
		case e := <-w.Events:
			if filepath.Base(e.Name) == mark {
				w.steps = append(w.steps, say(slices.Compact(seen))) // Linux merges equal events if they are unread
				return
			}
			seen = append(seen, say(e.Op, filepath.Base(e.Name)))
		}
	}
}
