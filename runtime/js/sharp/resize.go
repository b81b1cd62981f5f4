package sharp

import "math"

// kernel gives a pixel its weight by its distance.
type kernel struct {
	reach  float64
	weight func(distance float64) float64 // nil for the nearest pixel
}

var kernels = map[string]kernel{
	"nearest":  {},
	"linear":   {1, func(x float64) float64 { return 1 - x }},
	"cubic":    {2, cubic(0, 0.5)},
	"mitchell": {2, cubic(1.0/3, 1.0/3)},
	"lanczos2": {2, lanczos(2)},
	"lanczos3": {3, lanczos(3)},
}

// cubic returns a filter of Mitchell and Netravali.
func cubic(b, c float64) func(float64) float64 {
	return func(x float64) float64 {
		if x < 1 {
			return (((12-9*b-6*c)*x+(-18+12*b+6*c))*x*x + 6 - 2*b) / 6
		}
		return ((((-b-6*c)*x+6*b+30*c)*x-12*b-48*c)*x + 8*b + 24*c) / 6
	}
}

func lanczos(lobes float64) func(float64) float64 {
	return func(x float64) float64 {
		if x *= math.Pi; x == 0 {
			return 1
		}
		return lobes * math.Sin(x) * math.Sin(x/lobes) / (x * x)
	}
}

// shrinkFor returns by how much a picture shrinks in each direction to fit the options. Factors
// below 1 enlarge it.
func (o *options) shrinkFor(width, height int, isTurned bool) (across, down float64) {
	toWidth, toHeight := float64(o.Width), float64(o.Height)
	if isTurned {
		toWidth, toHeight = toHeight, toWidth
	}
	across, down = float64(width)/toWidth, float64(height)/toHeight
	switch {
	case toWidth <= 0 && toHeight <= 0:
		return 1, 1
	case o.Canvas == "ignore_aspect" && toWidth <= 0:
		across = 1
	case o.Canvas == "ignore_aspect" && toHeight <= 0:
		down = 1
	case o.Canvas == "ignore_aspect":
	case toWidth <= 0 || toHeight <= 0, o.Canvas == "embed", o.Canvas == "max": // an open side has a negative factor
		across, down = max(across, down), max(across, down)
	default:
		across, down = min(across, down), min(across, down)
	}
	if o.WithoutReduction {
		across, down = min(across, 1), min(down, 1)
	} else if o.WithoutEnlargement {
		across, down = max(across, 1), max(down, 1)
	}
	return min(across, float64(width)), min(down, float64(height))
}

// resize divides the size by two factors.
func (p *picture) resize(across, down float64, kernelName string) {
	k, ok := kernels[kernelName]
	if !ok {
		refuse("the kernel " + kernelName + " of resize()")
	}
	if across < 1 || down < 1 {
		checkSize(int(math.Round(float64(p.width)/across)), int(math.Round(float64(p.height)/down)))
	}
	p.filter(k.reducing(p.height, 1/down), k.reducing(p.width, 1/across))
	if across < 1 || down < 1 {
		p.filter(k.enlarging(p.height, 1/down), k.enlarging(p.width, 1/across))
	}
}

// reducing returns nil unless the scale is below 1. As in libvips, the kernel does only the last
// factor of 2 to 4, and works on boxes of pixels.
func (k kernel) reducing(length int, scale float64) *filter {
	if scale >= 1 {
		return nil
	}
	shrink := 1 / scale
	count := max(int(float64(length)/shrink+0.5), 1)
	box := max(length/count/2, 1)
	if k.weight == nil {
		return nearest(length/box, 1/(scale*float64(box)), box)
	}
	excess, rest := (float64(count)*shrink-float64(length))/float64(box), shrink/float64(box)
	lastBox := (length - 1) / box
	return &filter{count, func(at int, add func(int, float64)) {
		center := (float64(at)+0.5)*rest - 0.5 - excess/2
		var weights []float64 // of the boxes from first on
		first := max(int(math.Ceil(center-k.reach*rest)), 0)
		k.around(center, rest, func(old int, weight float64) {
			if n := min(max(old, 0), lastBox) - first; n < len(weights) {
				weights[n] += weight
			} else {
				weights = append(weights, weight)
			}
		})
		for n := range len(weights) * box {
			add(first*box+n, weights[n/box])
		}
	}}
}

// nearest picks from the first pixels of some boxes. The pixels after the last whole box are lost,
// also for the size.
func nearest(boxes int, shrink float64, box int) *filter {
	count := max(int(float64(boxes)/shrink+0.5), 1)
	excess := float64(count)*shrink - float64(boxes)
	return &filter{count, func(at int, add func(int, float64)) {
		add(min(int((float64(at)+0.5)*shrink-excess/2), boxes-1)*box, 1)
	}}
}

// around weighs the pixels near a place, with the kernel stretched by a factor.
func (k kernel) around(center, stretch float64, add func(old int, weight float64)) {
	for old := math.Ceil(center - k.reach*stretch); old < center+k.reach*stretch; old++ {
		add(int(old), k.weight(math.Abs(old-center)/stretch))
	}
}

// enlarging returns the filter for one direction of a picture that grows in at least one. libvips
// then shifts both by half an old pixel, and has no kernel beyond cubic.
func (k kernel) enlarging(length int, scale float64) *filter {
	scale = max(scale, 1)
	count := int(math.Round(float64(length) * scale))
	if k.weight == nil {
		return &filter{count, func(at int, add func(int, float64)) { add(int(float64(at)/scale), 1) }}
	}
	if k.reach > 1 {
		k = kernels["cubic"]
	}
	return &filter{count, func(at int, add func(int, float64)) { k.around(float64(at)/scale-0.5, 1, add) }}
}

// averaging returns the filter with which libwebp shrinks a picture: each new pixel is the mean of
// the area that it covers.
func averaging(length, count int) *filter {
	shrink := float64(length) / float64(count)
	return &filter{count, func(at int, add func(int, float64)) {
		start, end := float64(at)*shrink, float64(at+1)*shrink
		for old := math.Floor(start); old < end; old++ {
			add(int(old), min(old+1, end)-max(old, start))
		}
	}}
}
