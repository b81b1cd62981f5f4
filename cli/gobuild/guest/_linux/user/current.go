package user

import "cmp"

// current needs neither /etc/passwd nor the variables USER and HOME.
func current() (*User, error) {
	u, err := wasiCurrent()
	if err != nil && u != nil {
		u.Username, u.HomeDir, err = cmp.Or(u.Username, "app"), cmp.Or(u.HomeDir, "/"), nil
	}
	return u, err
}
