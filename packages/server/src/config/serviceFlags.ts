import { list, text, type Flag } from './flag.js'

/** Checks of services, and names for them. */
export const SERVICE_FLAGS = {
  'service-check-allow': list(
    '',
    'networks',
    'Networks where services may be checked although that is refused by default, such as 127.0.0.0/8.',
  ),
  'service-check-only': list(
    '',
    'networks',
    'Check services in these networks only, such as 10.0.0.0/8. Default: in all that are not refused.',
  ),
  'service-zone': text(
    '',
    'name',
    'Zone of this member. In its answers over DNS, instances in the same zone come first. Default: --zone.',
  ),
  'dns-listen': list(
    '',
    'addresses',
    'Addresses where this member answers DNS over UDP and TCP, such as 10.0.0.1:53. Default: none.',
  ),
  'dns-domain': text('kvorum.', 'domain', 'Domain of the names that are answered over DNS.'),
} as const satisfies Readonly<Record<string, Flag<unknown>>>
