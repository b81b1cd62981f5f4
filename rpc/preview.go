package rpc

// PreviewSalt is the entry of a FetchSecretsResponse with the random part of a preview's cookie.
// No secret can have this name, and neither users nor guests get the value.
const PreviewSalt = "/preview-salt"
