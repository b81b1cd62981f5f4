package spec

import (
	"github.com/urfave/cli/v2"

	"github.com/wasmatrix/wasmatrix/cli/flags"
	pb "github.com/wasmatrix/wasmatrix/proto/wasmatrix/v1"
)

func objectsFlag() cli.Flag {
	return &cli.StringSliceFlag{
		Name: "objects", EnvVars: flags.Env("objects"),
		Usage: "give a script the Durable Objects of an exported class, as `BINDING=CLASS`; " +
			"NEW@OLD keeps the objects of a renamed class, and APP/CLASS binds a class of another app; repeatable",
	}
}

func readObjects(c *cli.Context, spec *pb.InstanceSpec) (err error) {
	if given := flags.SplitCommas(c.StringSlice("objects")); len(given) > 0 {
		spec.Objects, err = flags.Pairs(c, "objects", given)
	}
	return err
}
