// Uses goose, code from sqlc, and GORM with the driver wasmatrix.
package main

import (
	"context"
	"database/sql"
	"embed"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/pressly/goose/v3"
	"gorm.io/driver/sqlite"
	"gorm.io/gorm"
	"gorm.io/gorm/logger"

	_ "github.com/wasmatrix/wasmatrix/sdk/go/wasmsql"

	"libraries/authors"
)

//go:embed migrations
var files embed.FS

var ctx = context.Background()

func main() {
	db := must(sql.Open("wasmatrix", "sql"))
	migrations := must(goose.NewProvider(goose.DialectSQLite3, db, must(fs.Sub(files, "migrations"))))
	fmt.Println("goose", len(must(migrations.Up(ctx))), len(must(migrations.Up(ctx))), must(migrations.GetDBVersion(ctx)))
	useSQLC(db)
	must(migrations.Down(ctx))
	status := must(migrations.Status(ctx))
	fmt.Println("goose", status[0].State, status[0].AppliedAt.Year() > 2000, status[1].State)
	useGORM(db)
}

func useSQLC(db *sql.DB) {
	year := func(n int) time.Time { return time.Date(n, 1, 1, 0, 0, 0, 0, time.UTC) }
	tx := must(db.BeginTx(ctx, nil))
	for n, name := range []string{"Ada", "Bo", "Cy"} {
		must(authors.New(tx).AddAuthor(ctx, authors.AddAuthorParams{Name: name, Born: year(1900 + 50*n), Alive: n > 0}))
	}
	check(tx.Commit())
	q := authors.New(db)
	for _, a := range must(q.BornBefore(ctx, authors.BornBeforeParams{Day: year(2000), But: "Bo"})) {
		fmt.Println("sqlc", a.ID, a.Name, a.Born.Year(), a.Alive, a.Bio.Valid)
	}
	fmt.Println("sqlc", must(q.DeleteAuthors(ctx, []int64{1, 3, 9})))
}

type Shelf struct {
	gorm.Model
	Name  string `gorm:"unique"`
	Books []Book
}

type Book struct {
	ID, ShelfID uint
	Title       string
	Read        bool
}

func useGORM(pool *sql.DB) {
	db := must(gorm.Open(sqlite.New(sqlite.Config{Conn: pool}), &gorm.Config{Logger: logger.Discard}))
	check(db.AutoMigrate(&Shelf{}, &Book{}))
	check(db.Create(&Shelf{Name: "top", Books: []Book{{Title: "A", Read: true}, {Title: "B"}}}).Error)
	check(db.AutoMigrate(&Shelf{}, &Book{}))
	regret := errors.New("regret")
	check(db.Transaction(func(tx *gorm.DB) error {
		check(tx.Model(&Book{ID: 2}).Update("title", "C").Error)
		if err := tx.Transaction(func(tx *gorm.DB) error { return errors.Join(tx.Delete(&Book{ID: 1}).Error, regret) }); !errors.Is(err, regret) {
			panic(err)
		}
		return nil
	}))
	var shelf Shelf
	check(db.Preload("Books").First(&shelf, "name = ?", "top").Error)
	fmt.Println("gorm", shelf.Books, time.Since(shelf.CreatedAt) < time.Hour, db.Create(&Shelf{Name: "top"}).Error != nil)
	var row map[string]any
	check(db.Table("books").Take(&row).Error)
	check(db.Delete(&shelf).Error)
	fmt.Println("gorm", row, db.First(&shelf).Error)
}

func must[T any](v T, err error) T {
	check(err)
	return v
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}
