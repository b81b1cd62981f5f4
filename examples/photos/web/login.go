package main

import (
	"crypto/rand"
	"crypto/sha256"
	"database/sql"
	"errors"
	"net/http"
	"strings"

	"golang.org/x/crypto/bcrypt"
)

const sessionSeconds = 30 * 24 * 60 * 60

func signUp(w http.ResponseWriter, r *http.Request) error {
	name, password := strings.TrimSpace(r.PostFormValue("name")), r.PostFormValue("password")
	if name == "" || len(name) > 100 || len(password) < 8 || len(password) > 72 {
		return refuse(w, http.StatusBadRequest, "Choose a name of up to 100 bytes, and a password of 8 to 72.")
	}
	hash, err := bcrypt.GenerateFromPassword([]byte(password), bcrypt.DefaultCost)
	if err != nil {
		return err
	}
	// If the name is taken, logIn says so.
	if _, err := db.ExecContext(r.Context(), "INSERT OR IGNORE INTO users VALUES (?, ?)", name, hash); err != nil {
		return err
	}
	return logIn(w, r)
}

func logIn(w http.ResponseWriter, r *http.Request) error {
	name, hash := strings.TrimSpace(r.PostFormValue("name")), []byte(nil)
	err := db.QueryRowContext(r.Context(), "SELECT name, password_hash FROM users WHERE name = ?", name).Scan(&name, &hash)
	if err != nil && !errors.Is(err, sql.ErrNoRows) {
		return err
	}
	if bcrypt.CompareHashAndPassword(hash, []byte(r.PostFormValue("password"))) != nil {
		return refuse(w, http.StatusForbidden, "Nobody has this name, or it has another password.")
	}
	token := rand.Text()
	if _, err := db.ExecContext(r.Context(), `DELETE FROM sessions WHERE expires < unixepoch();
		INSERT INTO sessions VALUES (?, ?, unixepoch() + ?)`, hashOf(token), name, sessionSeconds); err != nil {
		return err
	}
	http.SetCookie(w, &http.Cookie{ //nolint:gosec // Secure would exclude plain HTTP
		Name: "session", Value: token, Path: "/api", MaxAge: sessionSeconds, HttpOnly: true, SameSite: http.SameSiteLaxMode,
		Secure: r.Header.Get("X-Forwarded-Proto") == "https",
	})
	return nil
}

func logOut(_ http.ResponseWriter, r *http.Request) error {
	_, err := db.ExecContext(r.Context(), "DELETE FROM sessions WHERE token_hash = ?", sessionOf(r))
	return err
}

// forUsers lets only users through who have logged in.
func forUsers(next func(w http.ResponseWriter, r *http.Request, user string) error) handler {
	return func(w http.ResponseWriter, r *http.Request) error {
		var user string
		row := db.QueryRowContext(r.Context(), "SELECT user FROM sessions WHERE token_hash = ? AND expires > unixepoch()", sessionOf(r))
		if err := row.Scan(&user); errors.Is(err, sql.ErrNoRows) {
			return refuse(w, http.StatusUnauthorized, "Please log in.")
		} else if err != nil {
			return err
		}
		return next(w, r, user)
	}
}

func sessionOf(r *http.Request) []byte {
	if cookies := r.CookiesNamed("session"); len(cookies) > 0 {
		return hashOf(cookies[0].Value)
	}
	return nil
}

func hashOf(token string) []byte {
	sum := sha256.Sum256([]byte(token))
	return sum[:]
}
