package sessions

import (
	"encoding/binary"
	"strings"
	"time"
)

// spring returns the names and values of the hash in which Spring Session keeps a form login of Spring Security.
func (s *source) spring() []string {
	roles := []string{"ROLE_USER", "ROLE_EDITOR", "ROLE_ADMIN"}[:1+s.user.below(3)]
	authorities := javaAuthorities(roles)
	details := detailsClass + javaString(string(s.session.ip(nil))) + javaString(string(s.session.uuid(nil)))
	const allowed = "\x01\x01\x01\x01" // the account's four flags
	principal := userClass + allowed + javaNull + javaNull + javaString(Spring.User(s.i))
	const authenticated = "\x01"
	context := contextClass + tokenClass + authenticated + authorities + details + javaNull + principal
	csrf := csrfClass + javaString("X-CSRF-TOKEN") + javaString("_csrf") + javaString(string(s.session.uuid(nil)))
	return []string{
		"creationTime", javaTime(s.loggedIn),
		"lastAccessedTime", javaTime(s.savedAt),
		"maxInactiveInterval", javaStream + integerClass + bigEndian(int(TTL.Seconds()), 4),
		"sessionAttr:SPRING_SECURITY_CONTEXT", javaStream + context,
		"sessionAttr:" + security + "web.csrf.HttpSessionCsrfTokenRepository.CSRF_TOKEN", javaStream + csrf,
	}
}

// Tags of the Java Object Serialization Specification, chapter 6.
const (
	javaStream     = "\xac\xed\x00\x05"
	javaNull       = "\x70"
	javaDescriptor = "\x72"
	javaObject     = "\x73"
	javaText       = "\x74"
	javaBlock      = "\x77"
	javaEndOfBlock = "\x78"

	serializable = "\x02"
	writesItself = "\x03" // serializable, with a method writeObject
)

const security = "org.springframework.security."

// Each of these begins an object, whose fields' values follow, with those of its superclass first.
var (
	numberClass  = javaClass("java.lang.Number", serializable, javaNull)
	longClass    = javaObject + javaClass("java.lang.Long", serializable, numberClass, "value J")
	integerClass = javaObject + javaClass("java.lang.Integer", serializable, numberClass, "value I")
	listClass    = javaObject + javaClass("java.util.ArrayList", writesItself, javaNull, "size I")

	contextClass = javaObject + javaClass(security+"core.context.SecurityContextImpl", serializable, javaNull,
		"authentication Lorg/springframework/security/core/Authentication;")
	tokenClass = javaObject + javaClass(security+"authentication.UsernamePasswordAuthenticationToken", serializable,
		javaClass(security+"authentication.AbstractAuthenticationToken", serializable, javaNull,
			"authenticated Z", "authorities Ljava/util/Collection;", "details Ljava/lang/Object;"),
		"credentials Ljava/lang/Object;", "principal Ljava/lang/Object;")
	authorityClass = javaObject + javaClass(security+"core.authority.SimpleGrantedAuthority", serializable, javaNull, "role Ljava/lang/String;")
	detailsClass   = javaObject + javaClass(security+"web.authentication.WebAuthenticationDetails", serializable, javaNull,
		"remoteAddress Ljava/lang/String;", "sessionId Ljava/lang/String;")
	userClass = javaObject + javaClass(security+"core.userdetails.User", serializable, javaNull,
		"accountNonExpired Z", "accountNonLocked Z", "credentialsNonExpired Z", "enabled Z",
		"authorities Ljava/util/Set;", "password Ljava/lang/String;", "username Ljava/lang/String;")
	csrfClass = javaObject + javaClass(security+"web.csrf.DefaultCsrfToken", serializable, javaNull,
		"headerName Ljava/lang/String;", "parameterName Ljava/lang/String;", "token Ljava/lang/String;")
)

// javaClass returns the descriptor of a class. A field is its name and its signature. The serialVersionUID is left 0, because
// only a store reads these values.
func javaClass(name, flags, super string, fields ...string) string {
	class := javaDescriptor + javaUTF(name) + bigEndian(0, 8) + flags + bigEndian(len(fields), 2)
	for _, field := range fields {
		name, signature, _ := strings.Cut(field, " ")
		class += signature[:1] + javaUTF(name)
		if len(signature) > 1 {
			class += javaString(signature)
		}
	}
	return class + javaEndOfBlock + super
}

func javaAuthorities(roles []string) string {
	size := bigEndian(len(roles), 4)
	list := listClass + size + javaBlock + "\x04" + size
	for _, role := range roles {
		list += authorityClass + javaString(role)
	}
	return list + javaEndOfBlock
}

func javaTime(t time.Time) string { return javaStream + longClass + bigEndian(int(t.UnixMilli()), 8) }
func javaString(s string) string  { return javaText + javaUTF(s) }
func javaUTF(s string) string     { return bigEndian(len(s), 2) + s }

func bigEndian(n, bytes int) string {
	var b [8]byte
	binary.BigEndian.PutUint64(b[:], uint64(n))
	return string(b[8-bytes:])
}
