import { useState } from 'preact/hooks'

/** `system`: as the browser says. */
type Theme = 'system' | 'light' | 'dark'
const THEMES: readonly Theme[] = ['system', 'light', 'dark']
const PLACE = 'kvorum-theme'

const kept = (): Theme => THEMES.find(theme => theme === localStorage.getItem(PLACE)) ?? 'system'

export function applyTheme(theme = kept()): void {
  document.documentElement.dataset['theme'] = theme
}

export function ThemeSwitch() {
  const [theme, setTheme] = useState(kept)
  const choose = (chosen: Theme): void => {
    localStorage.setItem(PLACE, chosen)
    applyTheme(chosen)
    setTheme(chosen)
  }
  return (
    <select aria-label="Colours" value={theme} onChange={event => choose(event.currentTarget.value as Theme)}>
      <option value="system">Colours: system</option>
      <option value="light">Light</option>
      <option value="dark">Dark</option>
    </select>
  )
}
