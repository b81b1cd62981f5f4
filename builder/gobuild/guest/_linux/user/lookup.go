package user

import (
	"cmp"
	"os"
	"strconv"
)

// Without /etc/passwd and /etc/group, there are two users: the program's own, and root. Each has a
// group with its name and id.

func wasmatrixUsers() []*User {
	id := strconv.Itoa(os.Getuid())
	return []*User{
		{Uid: id, Gid: id, Username: cmp.Or(os.Getenv("USER"), "app"), HomeDir: cmp.Or(os.Getenv("HOME"), "/")},
		{Uid: "0", Gid: "0", Username: "root", HomeDir: "/root"},
	}
}

// wasmatrixUser returns the user with a name or an id, or else the error unknown.
func wasmatrixUser(name, id string, unknown error) (*User, error) {
	for _, u := range wasmatrixUsers() {
		if u.Username == name || u.Uid == id {
			return u, nil
		}
	}
	return nil, unknown
}

func wasmatrixGroup(u *User, err error) (*Group, error) {
	if err != nil {
		return nil, err
	}
	return &Group{Gid: u.Gid, Name: u.Username}, nil
}

// current also answers if the program's /etc/passwd lacks its user.
func current() (*User, error) {
	if u, err := wasiCurrent(); err == nil {
		return u, nil
	}
	return wasmatrixUsers()[0], nil
}

func lookupUser(name string) (*User, error) {
	if u, err := wasiLookupUser(name); !os.IsNotExist(err) {
		return u, err
	}
	return wasmatrixUser(name, "", UnknownUserError(name))
}

func lookupUserId(id string) (*User, error) {
	if u, err := wasiLookupUserId(id); !os.IsNotExist(err) {
		return u, err
	}
	number, err := strconv.Atoi(id)
	if err != nil {
		return nil, err
	}
	return wasmatrixUser("", id, UnknownUserIdError(number))
}

func lookupGroup(name string) (*Group, error) {
	if g, err := wasiLookupGroup(name); !os.IsNotExist(err) {
		return g, err
	}
	return wasmatrixGroup(wasmatrixUser(name, "", UnknownGroupError(name)))
}

func lookupGroupId(id string) (*Group, error) {
	if g, err := wasiLookupGroupId(id); !os.IsNotExist(err) {
		return g, err
	}
	return wasmatrixGroup(wasmatrixUser("", id, UnknownGroupIdError(id)))
}

func listGroups(u *User) ([]string, error) {
	if ids, err := wasiListGroups(u); !os.IsNotExist(err) {
		return ids, err
	}
	return []string{u.Gid}, nil
}
