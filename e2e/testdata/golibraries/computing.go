package main

import (
	"bytes"
	"image"
	"os"
	"strings"
	"time"

	"github.com/PuerkitoBio/goquery"
	"github.com/alecthomas/chroma/v2/quick"
	"github.com/aws/aws-sdk-go/aws/endpoints"
	"github.com/disintegration/imaging"
	"github.com/gabriel-vasile/mimetype"
	"github.com/go-webauthn/webauthn/webauthn"
	"github.com/golang-jwt/jwt/v5"
	"github.com/google/uuid"
	"github.com/gorilla/feeds"
	"github.com/joho/godotenv"
	"github.com/microcosm-cc/bluemonday"
	"github.com/robfig/cron/v3"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/spf13/viper"
	"github.com/yuin/goldmark"
	"golang.org/x/crypto/bcrypt"
	"golang.org/x/image/bmp"
	"golang.org/x/net/publicsuffix"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"golang.org/x/text/language"
	"golang.org/x/text/message"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/types/known/durationpb"
	"gopkg.in/yaml.v3"
)

// written returns what a function writes.
func written(write func(*bytes.Buffer) error) string {
	var b bytes.Buffer
	ok(write(&b))
	return b.String()
}

func fileWith(name, text string) string {
	ok(os.WriteFile(name, []byte(text), 0o600))
	return name
}

var picture = image.NewGray(image.Rect(0, 0, 8, 4))

var computing = map[string]check{
	"aws-sdk-go": {"https://s3.eu-west-1.amazonaws.com", func() any {
		return must(endpoints.DefaultResolver().EndpointFor("s3", "eu-west-1")).URL
	}},
	"bluemonday": {"<b>a</b>", func() any { return bluemonday.UGCPolicy().Sanitize("<b onclick=x>a</b>") }},
	"chroma": {`"kd">func`, func() any {
		return written(func(b *bytes.Buffer) error { return quick.Highlight(b, "func a()", "go", "html", "nord") })
	}},
	"cobra": {"Usage:", func() any {
		return (&cobra.Command{Use: "serve", Run: func(*cobra.Command, []string) {}}).UsageString()
	}},
	"cron": {"03:00", func() any {
		return must(cron.ParseStandard("CRON_TZ=Europe/Berlin 0 4 * * *")).Next(time.Unix(0, 0).UTC())
	}},
	"feeds":    {"<title>a</title>", func() any { return must((&feeds.Feed{Title: "a", Link: &feeds.Link{}}).ToAtom()) }},
	"godotenv": {"A:1", func() any { return must(godotenv.Read(fileWith("a.env", "A=1"))) }},
	"goldmark": {"<h1>a</h1>", func() any {
		return written(func(b *bytes.Buffer) error { return goldmark.Convert([]byte("# a"), b) })
	}},
	"goquery": {"b", func() any {
		return must(goquery.NewDocumentFromReader(strings.NewReader("<p>a<i>b"))).Find("p i").Text()
	}},
	"imaging": {"(4,2)", func() any { return imaging.Resize(picture, 4, 0, imaging.Lanczos).Bounds() }},
	"jwt": {"true", func() any {
		key := []byte("key")
		signed := must(jwt.New(jwt.SigningMethodHS256).SignedString(key))
		return must(jwt.Parse(signed, func(*jwt.Token) (any, error) { return key, nil })).Valid
	}},
	"mimetype": {"application/pdf", func() any { return must(mimetype.DetectFile(fileWith("a", "%PDF-1.7"))) }},
	"pflag": {"7", func() any {
		flags := pflag.NewFlagSet("", pflag.ContinueOnError)
		n := flags.IntP("number", "n", 0, "")
		ok(flags.Parse([]string{"-n7"}))
		return *n
	}},
	"protobuf": {`"2s"`, func() any { return string(must(protojson.Marshal(durationpb.New(2e9)))) }},
	"uuid":     {"VERSION_7", func() any { return must(uuid.NewV7()).Version() }},
	"viper": {"80", func() any {
		viper.SetConfigFile(fileWith("a.toml", "port = 80"))
		ok(viper.ReadInConfig())
		return viper.GetInt("port")
	}},
	"webauthn": {"shop.test", func() any {
		site := must(webauthn.New(&webauthn.Config{RPID: "shop.test", RPDisplayName: "a", RPOrigins: []string{"https://shop.test"}}))
		assertion, _, err := site.BeginDiscoverableLogin()
		return must(assertion, err).Response.RelyingPartyID
	}},
	"x/crypto": {"<nil>", func() any {
		return bcrypt.CompareHashAndPassword(must(bcrypt.GenerateFromPassword([]byte("a"), bcrypt.MinCost)), []byte("a"))
	}},
	"x/image": {"BM", func() any { return written(func(b *bytes.Buffer) error { return bmp.Encode(b, picture) }) }},
	"x/net":   {"b.co.uk", func() any { return must(publicsuffix.EffectiveTLDPlusOne("a.b.co.uk")) }},
	"x/sync": {"closed", func() any {
		var group errgroup.Group
		group.Go(func() error { return os.ErrClosed })
		return group.Wait()
	}},
	"x/sys": {"true", func() any {
		var space unix.Statfs_t
		ok(unix.Statfs("/", &space))
		return space.Bavail > 0
	}},
	"x/text": {"1.234", func() any { return message.NewPrinter(language.German).Sprint(1234) }},
	"yaml":   {"a: 1", func() any { return string(must(yaml.Marshal(map[string]int{"a": 1}))) }},
}
