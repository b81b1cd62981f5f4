package mime

// On Linux, these common types come from /etc/mime.types.
func init() {
	for extension, name := range map[string]string{
		".aac": "audio/aac", ".atom": "application/atom+xml", ".epub": "application/epub+zip", ".heic": "image/heic",
		".md": "text/markdown; charset=utf-8", ".mkv": "video/x-matroska", ".mov": "video/quicktime", ".otf": "font/otf",
		".tar": "application/x-tar", ".ttf": "font/ttf", ".webmanifest": "application/manifest+json", ".woff": "font/woff",
		".woff2": "font/woff2",
	} {
		if builtinTypesLower[extension] == "" {
			builtinTypesLower[extension] = name
		}
	}
}
