//go:build all

package e2e

import (
	"fmt"
	"path/filepath"
	"testing"
	"time"

	"github.com/wasmatrix/wasmatrix/e2e/rig"
	"github.com/wasmatrix/wasmatrix/internal/browser"
)

// choosePhoto draws a red picture, and chooses it in the page's file input.
const choosePhoto = `(async () => {
	const canvas = new OffscreenCanvas(1600, 1200), pen = canvas.getContext("2d"), chosen = new DataTransfer();
	pen.fillStyle = "red";
	pen.fillRect(0, 0, 1600, 1200);
	chosen.items.add(new File([await canvas.convertToBlob({type: "image/jpeg"})], "red.jpg", {type: "image/jpeg"}));
	files.files = chosen.files;
	await files.onchange({target: files});
	return problem.textContent;
})()`

// redThumbnails counts the thumbnails that the browser has loaded, and that show the red picture.
const redThumbnails = `[...document.images].filter((image) => {
	if (image.naturalWidth != 320) return false;
	const pen = new OffscreenCanvas(1, 1).getContext("2d");
	pen.drawImage(image, 0, 0, 1, 1);
	const [red, green] = pen.getImageData(0, 0, 1, 1).data;
	return red > 240 && green < 15;
}).length`

//test:nightly
func TestPhotoBoardWorksThroughTheLossOfAHost(t *testing.T) {
	t.Parallel()
	root, err := rig.Root()
	if err != nil {
		t.Fatal(err)
	}
	app := filepath.Join(root, "examples", "photos")
	c := product.Precompiled(t, "deploy", app).Form(t, 3)
	waitVoters(t, c, 3)
	doomed, others := c.Leader(), c.Followers()
	others[0].JSON(new(any), "deploy", "--timeout", "2m", app)
	chromium := browser.Start(t)
	signUp := func(n *rig.Node, name string) *browser.Page {
		page := chromium.Open("http://"+n.IP+":8080/", 800, 600)
		page.Shows("Sign up")
		browser.Eval[bool](page, fmt.Sprintf(`login.elements.name.value = %q; login.elements.password.value = "a long password";
			login.querySelector("[value=signup]").click(); true`, name))
		page.Shows("Add photos")
		return page
	}
	const name = "<b>Zoë</b>"
	uploader, viewer := signUp(others[0], name), signUp(others[1], "Max")

	rig.WaitReady(t, c.Nodes()...)
	if problem := browser.Eval[string](uploader, choosePhoto); problem != "" {
		t.Fatal(problem)
	}
	doomed.Kill()

	awaitThumbnails := func(least int) {
		rig.Wait(t, "the thumbnails", 3*time.Minute, func() error {
			return rig.Want("their number", min(browser.Eval[int](viewer, redThumbnails), least), least)
		})
	}
	awaitThumbnails(1)
	viewer.Shows(name)
	rig.Wait(t, "an upload without the lost host", 3*time.Minute, func() error {
		return rig.Want("the page's problem", browser.Eval[string](uploader, choosePhoto), "")
	})
	awaitThumbnails(2) // an upload that seemed to fail may have been committed

	browser.Eval[bool](viewer, "logout.click(); true")
	viewer.Shows("Sign up")
	if status := browser.Eval[int](viewer, `fetch(document.images[0].src, {cache: "reload"}).then((r) => r.status)`); status != 401 {
		t.Errorf("after the logout, a thumbnail has the status %d", status)
	}
}
