import type { Theme } from 'vitepress'
import DefaultTheme from 'vitepress/theme'
import ClusterPlayground from '../../playground/view/ClusterPlayground.vue'
import './style.css'

export default {
  extends: DefaultTheme,
  enhanceApp: ({ app }) => {
    // In playground.md, Vue would take a component named `Playground` for the page itself.
    app.component('ClusterPlayground', ClusterPlayground)
  },
} satisfies Theme
