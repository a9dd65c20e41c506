package peer

// fixedSecret returns the Identity.Secrets that the deprecated Identity.Secret stands for.
func fixedSecret(secret string) func() [][]byte {
	secrets := [][]byte{[]byte(secret)}
	return func() [][]byte { return secrets }
}
