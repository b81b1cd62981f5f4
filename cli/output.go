package cli

// onlyIDs reports whether the user wants nothing but ids. JSON contains them anyway.
func (c *client) onlyIDs() bool { return c.Bool("quiet") && !c.IO.JSON }
